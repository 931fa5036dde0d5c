package consensus

import "github.com/clatter-go/clatter/internal/machine"

// Leader returns the replica as the leader of the current term, or nil if it does not serve as one.
func (v *voter) Leader() localLeader {
	if o := v.office(); o != nil {
		return o
	}
	return nil
}

func (o *office) Term() uint64                           { return o.term }
func (o *office) Done() <-chan struct{}                  { return o.over }
func (o *office) Propose(batch ...proposal) bool         { return o.voter.propose(batch...) }
func (o *office) Route(s sink, ids ...machine.SessionID) { o.voter.owners.add(s, ids...) }
func (o *office) Drop(s sink)                            { o.voter.owners.drop(s) }

func (o *office) Read(s sink, id uint64, q *machine.Query) bool {
	return o.voter.reads.put(&reading{sink: s, id: id, query: q})
}
