package machine

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// A key has lapsed if its lifetime or its session has ended and its deletion is in the backlog.
// Nobody reads it as present:
//
//	a read of the key    NotFound
//	a transaction        deletes it first, with the event that the backlog would have made
//	a range              skips it
//	a scan               Busy. To skip the key would start a watch from a state that no revision had.

// lapse decides which keys have lapsed at one moment. A nil one says that none has.
type lapse struct {
	clock, now uint64
	overdue    bool // some lifetime has ended
	ended      *remains
	exact      bool // mayCover looks at the keys; from version 3
}

// lapseAt returns nil unless a key may have lapsed at a cluster time.
func (m *Machine) lapseAt(clock uint64) *lapse {
	if m.ClusterVersion < version.Second {
		return nil
	}
	t, now := &m.keys, m.Real.At(clock)
	_, byClock := firstDue(t.mortal, clock)
	_, byRealTime := firstDue(t.aging, now)
	overdue := byClock || byRealTime
	if !overdue && len(m.sessions.remains.turns) == 0 {
		return nil
	}
	return &lapse{clock, now, overdue, &m.sessions.remains, m.ClusterVersion >= version.Third}
}

func (l *lapse) has(r *record) bool {
	if l == nil {
		return false
	}
	expired := r.Due != 0 && ((r.Real && r.Due <= l.now) || (!r.Real && r.Due <= l.clock))
	return expired || (r.Session != 0 && l.ended.byID[r.Session] != nil)
}

// mayCover reports whether a key with a prefix may have lapsed. Below version 3 it is exact only for
// a few ended sessions.
func (l *lapse) mayCover(t *keys, prefix string) (found bool) {
	const few = 256
	if l == nil {
		return false
	}
	if l.overdue || len(l.ended.turns) > few {
		return !l.exact || l.hasBelow(t, prefix)
	}
	for _, s := range l.ended.turns {
		for r := range t.owned.From(uint64(s.ID), prefix) {
			found = found || (r.Rank == uint64(s.ID) && strings.HasPrefix(r.Key, prefix))
			break
		}
	}
	return found
}

// hasBelow reports whether a key with a prefix has lapsed. It may visit all of them, which costs
// less than the scan that has just read them.
func (l *lapse) hasBelow(t *keys, prefix string) bool {
	for r := range t.byName.From(0, prefix) {
		if below := strings.HasPrefix(r.Key, prefix); !below || l.has(r) {
			return below
		}
	}
	return false
}

// queryTTL answers QueryTTL.
func (m *Machine) queryTTL(key string) command.Result {
	if m.ClusterVersion < version.Fourth {
		return command.Result{Code: command.Unknown}
	}
	r, ok := m.keys.get(key)
	if !ok || m.lapseAt(m.clock).has(&r) {
		return command.Result{Code: command.NotFound, Rev: m.LastRev}
	}
	return command.Result{Rev: m.LastRev, N: r.Left(m.clock, m.now())}
}

// expireNamed deletes the lapsed keys that a transaction names.
func (t *keys) expireNamed(a *apply, c *command.Txn) {
	l := a.m.lapseAt(a.Clock)
	if l == nil || max(len(c.Checks), len(c.Ops)) > command.MaxKeyOps {
		return
	}
	for i := range c.Checks {
		t.expireLapsed(a, l, c.Checks[i].Key)
	}
	for i := range c.Ops {
		t.expireLapsed(a, l, c.Ops[i].Key)
	}
}

func (t *keys) expireLapsed(a *apply, l *lapse, key string) {
	if r, ok := t.get(key); ok && l.has(&r) {
		t.expire(a, key)
	}
}
