package permit

import (
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// Command describes an encoded [machine.Cmd]. clusterVersion must not be above the version under
// which the command will be applied, because an older state machine ignores some fields. The
// commands that only a leader proposes are ErrUnknown.
func Command(raw []byte, clusterVersion int) (Request, error) {
	var c machine.Cmd
	if c.Decode(raw) != nil {
		return Request{}, ErrUnknown
	}
	return Decoded(&c, clusterVersion)
}

// Decoded is [Command] for a command whose envelope is already decoded.
func Decoded(c *machine.Cmd, clusterVersion int) (Request, error) {
	r := Request{Op: c.Op}
	r.session(c.Session, Sender)
	if !r.onSessions(c) && !r.onLocks(c) && !r.onData(c) && !r.onTasks(c, clusterVersion) {
		r.unknown = true
	}
	if c.Once.Key != "" {
		r.name(Write, OnceKey, c.Once.Key)
	}
	return r.result()
}

func (r *Request) decode(c *machine.Cmd, m machine.Message) {
	if machine.Decode(c.Body, m) != nil {
		r.unknown = true
	}
}

// onSessions and the three methods like it report whether the command is one of theirs.
func (r *Request) onSessions(c *machine.Cmd) bool {
	switch c.Op {
	case machine.OpOpenSession:
		var m machine.OpenSession
		r.decode(c, &m)
		r.Opens, r.Node, r.Origin = true, m.Node, m.Origin
	case machine.OpResume:
		var m machine.Resume
		r.decode(c, &m)
		r.Opens, r.Node, r.Origin = true, m.Node, m.Origin
		r.session(m.Session, Resumed)
	case machine.OpKeepAlive:
		var m machine.KeepAlive
		r.decode(c, &m)
		for _, id := range m.Sessions {
			r.session(id, Renewed)
		}
	case machine.OpCloseSession:
		r.decode(c, new(machine.CloseSession))
	case machine.OpSuspend: // it has no body
	case machine.OpLend:
		r.decode(c, new(machine.Lend))
	case machine.OpEndSession:
		var m machine.EndSession
		r.decode(c, &m)
		r.cluster(Admin)
		r.session(m.Session, Ended)
	default:
		return false
	}
	return true
}

func (r *Request) onLocks(c *machine.Cmd) bool {
	switch c.Op {
	case machine.OpAcquire:
		var m machine.Acquire
		r.decode(c, &m)
		kind := r.space(m.Space)
		r.name(Write, kind, m.Name)
		for _, name := range m.More {
			r.name(Write, kind, name)
		}
		for _, hold := range m.Lineage {
			r.session(hold.Session, Lineage)
		}
	case machine.OpCancelWait:
		var m machine.CancelWait
		r.decode(c, &m)
		r.name(Write, r.space(m.Space), m.Name)
		r.Releases = true
	case machine.OpRelease:
		var m machine.Release
		r.decode(c, &m)
		r.name(Write, r.space(m.Space), m.Name)
		r.Releases = true
	case machine.OpAnnounce:
		var m machine.Announce
		r.decode(c, &m)
		r.name(Write, Election, m.Name)
	case machine.OpDowngrade:
		var m machine.Downgrade
		r.decode(c, &m)
		r.name(Write, Lock, m.Name)
	case machine.OpRevoke:
		var m machine.Revoke
		r.decode(c, &m)
		r.name(Manage, r.space(m.Space), m.Name)
	case machine.OpTransfer:
		var m machine.Transfer
		r.decode(c, &m)
		r.name(Manage, Election, m.Name)
	case machine.OpResize:
		var m machine.Resize
		r.decode(c, &m)
		r.name(Manage, Semaphore, m.Name)
	case machine.OpAdmit:
		var m machine.Admit
		r.decode(c, &m)
		r.name(Write, Fence, m.Name)
	default:
		return false
	}
	return true
}

func (r *Request) onData(c *machine.Cmd) bool {
	switch c.Op {
	case machine.OpTxn:
		var m machine.Txn
		r.decode(c, &m)
		r.txn(&m)
	case machine.OpReserve:
		var m machine.Reserve
		r.decode(c, &m)
		r.name(Write, Key, m.Key)
		r.guard(&m.Guard)
	case machine.OpDelete:
		var m machine.Delete
		r.decode(c, &m)
		r.deleteRecord(&m)
	case machine.OpAdd:
		var m machine.Add
		r.decode(c, &m)
		r.name(Write, Counter, m.Name)
	case machine.OpSwapCounter:
		var m machine.SwapCounter
		r.decode(c, &m)
		r.name(Write, Counter, m.Name)
	case machine.OpIDBlock:
		var m machine.IDBlock
		r.decode(c, &m)
		r.name(Write, Counter, m.Name)
	case machine.OpTake:
		var m machine.Take
		r.decode(c, &m)
		r.name(Write, Limiter, m.Name)
	case machine.OpSetLimit:
		var m machine.SetLimit
		r.decode(c, &m)
		r.name(Manage, Limiter, m.Name)
	case machine.OpCompact:
		r.decode(c, new(machine.Compact))
		r.cluster(Admin)
	case machine.OpBounds:
		r.decode(c, new(machine.Bounds))
		r.cluster(Admin)
	case machine.OpRestore:
		r.decode(c, new(machine.Restore))
		r.cluster(Admin)
	default:
		return false
	}
	return true
}

func (r *Request) txn(m *machine.Txn) {
	for i := range m.Ops {
		op := &m.Ops[i]
		switch op.Kind {
		case machine.KeyPut, machine.KeyDelete:
			r.name(Write, Key, op.Key)
			if op.WantOld {
				r.name(Read, Key, op.Key)
			}
		case machine.KeyAppend: // it never replaces a key, so WantOld reads nothing
			r.prefix(Write, Key, op.Key)
		default:
			r.unknown = true
		}
		r.session(op.Session, Ephemeral)
	}
	for i := range m.Checks {
		r.name(Read, Key, m.Checks[i].Key)
	}
	for i := range m.Guards {
		r.guard(&m.Guards[i])
	}
	for i := range m.Submits {
		r.submit(m.Submits[i].Queue, m.Submits[i].Tasks)
	}
}

func (r *Request) guard(g *machine.Guard) {
	r.name(Read, r.space(g.Space), g.Name)
	r.session(g.Hold.Session, Guard)
}

func (r *Request) deleteRecord(m *machine.Delete) {
	switch m.Kind {
	case machine.RecordCounter:
		r.name(Write, Counter, m.Name)
	case machine.RecordDirectory:
		r.prefix(Write, Key, m.Name)
	case machine.RecordLimiter:
		r.name(Manage, Limiter, m.Name)
	case machine.RecordFence:
		r.name(Manage, Fence, m.Name)
	default:
		r.unknown = true
	}
}

func (r *Request) onTasks(c *machine.Cmd, clusterVersion int) bool {
	switch c.Op {
	case machine.OpQueue:
		var m machine.Declaration
		r.decode(c, &m)
		if m.Worker || m.Withdraw && clusterVersion >= version.Second {
			r.name(Work, Queue, m.Queue)
		} else {
			r.name(Write, Queue, m.Queue)
		}
	case machine.OpSubmit:
		var m machine.Submit
		r.decode(c, &m)
		r.submit(m.Queue, m.Tasks)
	case machine.OpCron:
		var m machine.Cron
		r.decode(c, &m)
		r.submit(m.Queue, m.Tasks)
	case machine.OpWant:
		var m machine.Want
		r.decode(c, &m)
		r.name(Work, Queue, m.Queue)
	case machine.OpFinish:
		var m machine.Finish
		r.decode(c, &m)
		r.name(Work, Queue, m.Queue)
		r.Releases = true
		for i := range m.Ends {
			r.session(m.Ends[i].To, Recipient)
		}
	case machine.OpCancelTask:
		var m machine.CancelTask
		r.decode(c, &m)
		if m.Queue == "" || clusterVersion < version.Second { // the task is found by its ID alone
			r.prefix(Write, Queue, "")
		} else {
			r.name(Write, Queue, m.Queue)
		}
	case machine.OpRunNow:
		var m machine.RunNow
		r.decode(c, &m)
		r.name(Write, Queue, m.Queue)
	case machine.OpPause:
		var m machine.Pause
		r.decode(c, &m)
		r.name(Manage, Queue, m.Queue)
	case machine.OpSweep:
		var m machine.Sweep
		r.decode(c, &m)
		r.name(Manage, Queue, m.Queue)
	case machine.OpDeleteQueue:
		var m machine.DeleteQueue
		r.decode(c, &m)
		r.name(Manage, Queue, m.Queue)
	default:
		return false
	}
	return true
}

func (r *Request) submit(queue string, tasks []machine.TaskSpec) {
	r.name(Write, Queue, queue)
	for i := range tasks {
		r.Tasks = append(r.Tasks, tasks[i].After...)
	}
}
