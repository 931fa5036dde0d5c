package replica

import (
	"encoding/binary"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

const (
	second      = 1_000_000_000
	expireLimit = 1000 // sessions that one Expire ends, or its entry would hold up all others
)

// office is the time during which this replica serves as the leader of one term,
// and its cluster clock: the stamp that the log ended with plus what this node's
// monotonic clock has advanced since.
type office struct {
	serving bool
	based   bool   // clock0 and mono0 belong together
	clock0  uint64 // cluster time at mono0
	mono0   uint64
	last    uint64 // the last stamp
	expires uint64 // stamp of an Expire, or of a Tick for a backlog, that is not applied yet; 0 is none
}

// clock returns the cluster time. The base is set at the first call after the
// term's first entry was applied: a later reading of the clock than that, so that
// the cluster clock can only be slow. It starts at 1, because the state uses 0 for "no time".
func (o *office) clock(mono uint64) uint64 {
	if !o.based {
		o.based, o.mono0 = true, mono
	}
	return max(o.last, max(1, o.clock0)+mono-o.mono0)
}

// stamped remembers an Expire until it is applied. Until then the machine still shows the same
// sessions as overdue, and every entry would carry another one for them.
func (o *office) stamped(clock uint64, expires bool) {
	o.last = clock
	if expires {
		o.expires = clock
	}
}

// pass notes a reading of the monotonic clock. If the process was paused for longer than an election
// takes, owners could not renew, so the cluster clock continues from the last stamp, as it does after an
// election. An idle leader writes no stamps, so its clock continues from the previous reading. Otherwise
// all the idle time would be lost, and look like a jump of the wall clock.
//
// A busy leader has such gaps all the time and still renews leases, so its gaps count. Only the
// scheduling delay from before a gap can explain it, because a pause is itself measured as a delay.
func (r *Replica) pass(mono uint64) {
	o := &r.office
	exceeds := func(limit uint64) bool { return o.based && (mono < r.mono || mono-r.mono > limit) }
	if exceeds(r.election) {
		r.blind = mono + 3*r.election // see Change
	}
	if exceeds(r.election + r.excuse) {
		from := o.last
		if !r.armed() {
			from = o.clock(r.mono)
		}
		o.clock0, o.mono0 = from, mono
	}
	r.mono, r.excuse = mono, r.late.allowance(0)
}

// prepare encodes the commands of the leader itself.
func (r *Replica) prepare() {
	expire := command.Expire{Limit: expireLimit}
	r.expire = command.Encode(&command.Cmd{Op: command.OpExpire, Body: command.Encode(&expire)})
	r.tick = command.Encode(&command.Cmd{Op: command.OpTick})
}

// chore returns the command that the leader itself adds to the entry stamped clock:
// an Expire when a session is overdue, a Tick when something else is due that no
// other entry would bring about, or when the cluster clock would otherwise not be
// written down for too long while a timer runs (protocol 18). While the machine has a backlog, one
// Tick or Expire is in flight at a time (protocol 37). stamped says that an entry is written anyway.
func (r *Replica) chore(clock uint64, stamped bool) (cmd []byte, expires bool) {
	o, t := &r.office, &r.timers
	if t.expiry <= clock && o.expires == 0 {
		return r.expire, true
	}
	backlog := t.due <= t.clock
	if backlog && o.expires == 0 {
		return r.tick, true
	}
	if stamped {
		return nil, false
	}
	stale := t.clock < o.last // an entry under way will do what is due until o.last
	due := !backlog && t.due <= clock && (t.due > o.last || !stale)
	if due || r.armed() && clock-o.last >= o.unwritten() {
		return r.tick, false
	}
	return nil, false
}

// armed reports whether the leader has to write something now and then: while a timer runs, and
// while the group is joint. Raft looks whether it can end that when an entry is applied, and not
// again if the leadership was being handed on at that moment.
func (r *Replica) armed() bool {
	return r.timers.due != never || r.timers.expiry != never || r.joint
}

// Rest returns for how many ns from the last Ready on this replica has no reason of its own to
// write, if it leads: no session is overdue before then, and nothing else is due. A shell that
// hears nothing either may sleep as long, where it would otherwise look again at each tick.
func (r *Replica) Rest() uint64 {
	o, t := &r.office, &r.timers
	if !o.based || r.held || r.queued() > 0 {
		return 0
	}
	next := t.due
	if o.expires == 0 {
		next = min(next, t.expiry)
	}
	if r.armed() {
		next = min(next, o.last+o.unwritten())
	}
	return next - min(next, o.clock(r.mono))
}

const (
	oldestStamp = second      // while a timer runs
	firstStamp  = second / 10 // after the beginning of an office
)

// unwritten is how much of the cluster clock a change of leader may undo: as much as
// this office has written down so far, and at most a second. With a second from the
// start on, leaders that change faster than that would stop the clock, and nothing
// would ever end.
func (o *office) unwritten() uint64 {
	return min(oldestStamp, max(firstStamp, o.last-min(o.last, o.clock0)))
}

// timers is what the machine waits for, as of the last entries applied. It travels
// from the goroutine that applies to the loop inside the response of raft.
type timers struct {
	clock  uint64 // cluster time of the machine
	due    uint64 // when an entry would do something by itself
	expiry uint64 // the earliest deadline of a session

	version uint8 // cluster version of the machine; new entries begin with it
}

const never = 1<<64 - 1

// timersOf is for the goroutine that applies. The loop never asks the machine itself: it would
// have to wait for its lock.
func timersOf(m *machine.Machine) timers {
	t := timers{clock: m.Clock(), due: never, expiry: never, version: uint8(m.Version())}
	if due, some := m.NextDue(); some {
		t.due = due
	}
	if expiry, some := m.Expirable(); some {
		t.expiry = expiry
	}
	return t
}

func (t *timers) encode() []byte {
	b := make([]byte, 0, 25)
	b = binary.BigEndian.AppendUint64(b, t.clock)
	b = binary.BigEndian.AppendUint64(b, t.due)
	return append(binary.BigEndian.AppendUint64(b, t.expiry), t.version)
}

// decodeTimers also returns what follows them: one verdict for each change of the group.
func decodeTimers(b []byte) (t timers, verdicts []byte, ok bool) {
	if len(b) < 25 {
		return timers{}, nil, false
	}
	return timers{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:]), b[24]}, b[25:], true
}
