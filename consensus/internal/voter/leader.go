package voter

import (
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
)

// Leader returns the replica as the leader of the current term, or nil if it does not serve as one.
func (v *Voter) Leader() protocol.Leader {
	if o := v.office(); o != nil {
		return o
	}
	return nil
}

func (o *office) Term() uint64                                    { return o.term }
func (o *office) Done() <-chan struct{}                           { return o.over }
func (o *office) Route(s protocol.Sink, ids ...command.SessionID) { o.voter.owners.add(s, ids...) }
func (o *office) Drop(s protocol.Sink)                            { o.voter.owners.drop(s) }

func (o *office) Propose(batch ...protocol.Proposal) bool {
	return o.voter.propose(o.voter.restrictOwn(batch)...)
}

func (o *office) Read(s protocol.Sink, id uint64, q *command.Query) bool {
	return o.voter.reads.Put(&reading{sink: s, id: id, query: q})
}
