package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// ErrBusy refuses a change while another one is under way, or while this replica does
// not serve as the leader. Nothing was proposed; a later call may be taken.
var ErrBusy = errors.New("no change of the voters can begin now")

// NewChange makes the change of the raft group that takes steps. More than one step
// goes through a joint configuration, which raft leaves by itself (thesis of D. Ongaro,
// section 4.3). record names the change and describes the newcomers.
func NewChange(steps []command.SeatStep, record command.SeatRecord) *raftpb.ConfChangeV2 {
	cc := &raftpb.ConfChangeV2{Context: command.Encode(&record)}
	for _, s := range steps {
		one := &raftpb.ConfChangeSingle{NodeId: new(s.ID)}
		switch s.Op {
		case command.SeatVoter:
			one.Type = raftpb.ConfChangeAddNode.Enum()
		case command.SeatLearner:
			one.Type = raftpb.ConfChangeAddLearnerNode.Enum()
		case command.SeatRemove:
			one.Type = raftpb.ConfChangeRemoveNode.Enum()
		}
		cc.Changes = append(cc.Changes, one)
	}
	return cc
}

// Change proposes a change of the raft group. A nil error means that it is in the log
// of this replica: whether it is carried out is known once it is applied, because a
// later leader may never have seen it, and every replica judges it again then. It is
// refused with ErrBusy, or with the reason why raft would not carry it out: raft
// itself finds that at apply only, and panics.
//
// After the loop stood still for longer than an election takes, nothing is changed for
// three times as long: raft still believes those to answer who did so before, and the new
// quorum might be one that no live voters can meet (V1).
func (r *Replica) Change(now Now, cc *raftpb.ConfChangeV2) (err error) {
	if r.err != nil {
		return r.err
	}
	defer func() {
		if r.err != nil {
			err = r.err
		}
	}()
	defer r.contain("change the voters")
	r.pass(now.Mono)
	s := r.raw.Status()
	switch {
	case !r.office.serving || s.LeadTransferee != 0:
		return fmt.Errorf("%w: this replica does not serve as the leader", ErrBusy)
	case now.Mono < r.blind:
		return fmt.Errorf("%w: this replica stood still, and does not know yet who answers", ErrBusy)
	case len(s.Config.Voters[1]) > 0:
		return fmt.Errorf("%w: the last one is not over, the group is %v", ErrBusy, s.Config)
	case r.changing:
		return fmt.Errorf("%w: the last one is not applied", ErrBusy)
	case len(cc.GetChanges()) == 0:
		return errors.New("change the voters: the change is empty")
	}
	tried := tracker.ProgressTracker{Config: s.Config}
	if _, err := followed(tried.ConfState(), cc); err != nil {
		return fmt.Errorf("change the voters: %w", err)
	}
	if err := r.raw.ProposeConfChange(cc); err != nil {
		return fmt.Errorf("%w: %w", ErrBusy, err)
	}
	r.changing = true
	return nil
}

// try carries a change out on a copy, as raft will (raft.go, applyConfChange). LastIndex only says
// where a new follower's log is tried first, which does not matter to whether the change is lawful.
func try(t tracker.ProgressTracker, cc *raftpb.ConfChangeV2) (tracker.ProgressTracker, error) {
	changer := confchange.Changer{Tracker: t, LastIndex: 1}
	var err error
	if cc.LeaveJoint() {
		t.Config, t.Progress, err = changer.LeaveJoint()
	} else if auto, joint := cc.EnterJoint(); joint {
		t.Config, t.Progress, err = changer.EnterJoint(auto, cc.GetChanges()...)
	} else {
		t.Config, t.Progress, err = changer.Simple(cc.GetChanges()...)
	}
	return t, err
}

// Group is the configuration of the raft group as of the entry that a machine has
// applied last. Raft's own follows when the response of the entries is stepped.
type Group struct{ conf *raftpb.ConfState }

// NewGroup returns the group whose configuration is conf, that of a snapshot perhaps.
func NewGroup(conf *raftpb.ConfState) *Group { return &Group{conf} }

// Conf returns the configuration. It is not changed any more.
func (g *Group) Conf() *raftpb.ConfState { return g.conf }

// Reconfigure carries out an entry that changes the group, in the machine and in
// conf, if both find it lawful. Refused changes are applied as nothing, on every
// replica alike, because equal states and equal entries come to equal verdicts.
func (g *Group) Reconfigure(m *machine.Machine, e *raftpb.Entry) (accepted bool, err error) {
	cc, change, err := decodeChange(e)
	var next *raftpb.ConfState
	if err == nil {
		next, err = followed(g.conf, cc)
	}
	if err != nil {
		_, err := m.Apply(e.GetIndex(), e.GetTerm(), nil)
		return false, err
	}
	refused, err := m.Reconfigure(e.GetIndex(), e.GetTerm(), change)
	if err != nil || refused != nil {
		return false, err
	}
	g.conf = next
	return true, nil
}

// followed returns the configuration that follows conf.
func followed(conf *raftpb.ConfState, cc *raftpb.ConfChangeV2) (*raftpb.ConfState, error) {
	t, err := tracked(conf)
	if err != nil {
		return nil, err
	}
	if t, err = try(t, cc); err != nil {
		return nil, err
	}
	return t.ConfState(), nil
}

// tracked makes of a configuration what raft makes of it.
func tracked(conf *raftpb.ConfState) (t tracker.ProgressTracker, err error) {
	// How much may be in flight is no part of a configuration, so any numbers do.
	t = tracker.MakeProgressTracker(1, 0)
	t.Config, t.Progress, err = confchange.Restore(confchange.Changer{Tracker: t, LastIndex: 1}, conf)
	return t, err
}

// possible says why there is no group of that configuration. Raft would panic then.
func possible(conf *raftpb.ConfState) error {
	conf = raftpb.EnsureConfState(conf)
	t, err := tracked(conf)
	if err != nil {
		return err
	}
	return conf.Equivalent(t.ConfState())
}

// decodeChange reads a change as raft and as the machine see it.
func decodeChange(e *raftpb.Entry) (*raftpb.ConfChangeV2, *command.SeatChange, error) {
	if e.GetType() != raftpb.EntryConfChangeV2 {
		return nil, nil, fmt.Errorf("entry %d: no change of this type is ever proposed", e.GetIndex())
	}
	cc := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return nil, nil, err
	}
	change := &command.SeatChange{}
	if err := command.Decode(cc.GetContext(), &change.SeatRecord); err != nil {
		return nil, nil, err
	}
	for _, one := range cc.GetChanges() {
		op, known := map[raftpb.ConfChangeType]command.SeatOp{
			raftpb.ConfChangeAddNode:        command.SeatVoter,
			raftpb.ConfChangeAddLearnerNode: command.SeatLearner,
			raftpb.ConfChangeRemoveNode:     command.SeatRemove,
		}[one.GetType()]
		if !known || one.GetNodeId() == raft.None {
			return nil, nil, fmt.Errorf("entry %d: step %v of %x", e.GetIndex(), one.GetType(), one.GetNodeId())
		}
		change.Steps = append(change.Steps, command.SeatStep{Op: op, ID: one.GetNodeId()})
	}
	return cc, change, nil
}

// Configuration returns that of the group as of the entry that the machine has applied
// last: it belongs into a snapshot of the machine. It is for the goroutine of ApplyEntries.
func (r *Replica) Configuration() *raftpb.ConfState { return r.group.conf }
