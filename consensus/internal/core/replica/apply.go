package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// ApplyEntries carries out a message of Work.Apply. It touches nothing but the
// machine and what never changes, so that the shell can run it on a goroutine of
// its own with the machine under a lock; the responses go back by Step. Entries
// that the machine has applied already are skipped. There is one Outcome for each
// entry with commands, whose events may be spliced. After an error, a *FatalError, the replica must stop.
//
// Changes of the group are judged and applied to the machine here, and to raft when
// Step takes the response, before raft learns that they are applied. What is refused
// changes neither. A snapshot of the machine belongs to [Replica.Configuration].
//
// Events for which unread returns true are dropped after each entry, so that they do not add up. unread may be nil.
func (r *Replica) ApplyEntries(m *raftpb.Message, unread func(command.Event) bool) (outs []command.Outcome, resp []*raftpb.Message, err error) {
	defer func() {
		if p := recover(); p != nil {
			resp, err = nil, r.fatal("apply entries", machine.NewPanicError("the work between entries", p))
		}
	}()
	var verdicts []byte
	for _, e := range m.GetEntries() {
		var out command.Outcome
		var accepted bool
		switch {
		case e.GetIndex() <= r.machine.Applied():
		case e.GetType() == raftpb.EntryNormal:
			out, err = r.machine.ApplySpliced(e.GetIndex(), e.GetTerm(), e.GetData())
		default:
			accepted, err = r.group.Reconfigure(r.machine, e)
		}
		if err != nil {
			return outs, nil, r.fatal(fmt.Sprintf("apply entry %d", e.GetIndex()), err)
		}
		if unread != nil {
			out.Events = slices.DeleteFunc(out.Events, unread)
		}
		if len(out.Answers) > 0 || len(out.Events) > 0 {
			outs = append(outs, out)
		}
		if e.GetType() != raftpb.EntryNormal {
			verdicts = append(verdicts, verdict(accepted))
		}
	}
	t := timersOf(r.machine)
	news := append(t.encode(), verdicts...)
	for _, one := range m.GetResponses() {
		resp = append(resp, &raftpb.Message{
			Type: one.Type, To: one.To, From: one.From, Term: one.Term, Entries: one.Entries, Context: news,
		})
	}
	return outs, resp, nil
}

// stepApplied takes the news that entries are applied. The machine is not looked at
// here, since another goroutine may be applying the next entries: what the loop must
// know of it comes with the response.
func (r *Replica) stepApplied(m *raftpb.Message) error {
	t, verdicts, ok := decodeTimers(m.GetContext())
	if !ok || len(m.GetEntries()) == 0 {
		return fmt.Errorf("%w: a response to applied entries is not one of ApplyEntries", ErrRefused)
	}
	for _, e := range m.GetEntries() {
		if e.GetType() == raftpb.EntryNormal {
			// Of this office: those of an earlier one are not in the load.
			if e.GetTerm() == r.term {
				r.load.applied += uint64(len(e.GetData()))
			}
			continue
		}
		if len(verdicts) == 0 {
			return fmt.Errorf("%w: a response to applied entries lacks what became of entry %d", ErrRefused, e.GetIndex())
		}
		accepted := verdicts[0] != 0
		verdicts, r.changing = verdicts[1:], false
		// Otherwise a snapshot has brought its group with it, and this change is in that.
		if accepted && e.GetIndex() > r.restored {
			r.follow(e)
		}
	}
	if err := r.raw.Step(m); err != nil {
		return err
	}
	r.timers = t
	if o := &r.office; o.expires != 0 && t.clock >= o.expires {
		o.expires = 0
	}
	if last := m.GetEntries()[len(m.GetEntries())-1]; r.state == raft.StateLeader && !r.office.serving && last.GetTerm() == r.term {
		r.enter(t)
	}
	return nil
}

// enter begins the office once an entry of the own term is applied: the first of
// them is raft's empty one, so that the machine's clock is that of the whole log.
func (r *Replica) enter(t timers) {
	s := r.raw.BasicStatus()
	if s.RaftState != raft.StateLeader || s.GetTerm() != r.term {
		return // lost meanwhile; the next Ready says so
	}
	r.office = office{serving: true, clock0: t.clock, last: t.clock}
	r.load, r.backlog = load{}, newBacklog(r.election)
	for _, m := range r.early {
		_ = r.raw.Step(m) // a round that raft does not take is one that got lost
	}
	r.early = nil
}

// follow brings raft to the configuration that the machine has taken.
func (r *Replica) follow(e *raftpb.Entry) {
	cc := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		r.err = r.fatal(fmt.Sprintf("change the voters at %d", e.GetIndex()), err)
		return
	}
	r.regroup(r.raw.ApplyConfChange(cc))
}

// regroup notes the configuration that raft has now.
func (r *Replica) regroup(conf *raftpb.ConfState) {
	r.conf, r.voters, r.joint = conf, conf.GetVoters(), isJoint(conf)
}

func isJoint(conf *raftpb.ConfState) bool { return len(conf.GetVotersOutgoing()) > 0 }

// verdict is what the loop hears of one change of the group. It cannot judge for itself: the
// machine has gone on by then.
func verdict(accepted bool) byte {
	if accepted {
		return 1
	}
	return 0
}
