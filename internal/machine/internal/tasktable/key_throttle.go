package tasktable

import (
	"cmp"
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A key that its rate or a pause has closed is asleep. Its tenant then sorts last, as one at its concurrency
// does, and its tasks do not move. It has at most one alarm, however many of them wait.

const (
	never = math.MaxUint64 // the end of an indefinite pause

	// The throttle of an idle key is dropped at a multiple of this, so that many of them share one entry.
	forgetEvery = 60 * second
)

// throttle is the stored state of a fair key. Its times are real times.
type throttle struct {
	account *account
	own     *command.KeyOverride // nil if it has none
	paused  uint64               // until
	erasing uint64               // until then no task starts, because the next part of a deletion is expected

	onTime uint64 // as queue.onTime
	rate   rate   // under which onTime was computed
	epoch  uint64 // accounts.epoch at the last review

	wakes  uint64 // 0 if it is not in accounts.alarms
	place  int32
	asleep bool // as of the last review
}

// Less puts first the throttles that have not been reviewed since the queue's rate changed.
func (s *throttle) Less(o *throttle) bool {
	if s.epoch != o.epoch {
		return s.epoch < o.epoch
	}
	if s.wakes != o.wakes {
		return s.wakes < o.wakes
	}
	return s.account.key < o.account.key
}

func (s *throttle) SetIndex(i int) { s.place = int32(i) }

// due returns the real time of the first alarm, which must exist.
func (all *accounts) due() uint64 {
	if first := all.alarms[0]; first.epoch == all.epoch {
		return first.wakes
	}
	return 0
}

func (all *accounts) Less(o *accounts) bool {
	return cmp.Or(cmp.Compare(all.due(), o.due()), cmp.Compare(all.queue.settings.Queue, o.queue.settings.Queue)) < 0
}

func (all *accounts) SetIndex(i int) { all.place = i }

func (c *account) asleep() bool { return c.throttle != nil && c.throttle.asleep }

func (c *account) idle() bool { return c.ready == 0 && c.running == 0 }

// overrides returns the key's override if that has the setting, and otherwise nil. c may be nil.
func (c *account) overrides(s command.Setting) *command.KeyOverride {
	if c == nil || c.throttle == nil || c.throttle.own == nil || c.throttle.own.Set&s == 0 {
		return nil
	}
	return c.throttle.own
}

// keyRate returns the rate in force for a key.
func (q *queue) keyRate(c *account) rate {
	if own := c.overrides(command.SetKeyRate); own != nil {
		return rate{own.Every, own.Burst}
	}
	return rate{q.settings.PerKey.Every, q.settings.PerKey.Burst}
}

// keyConcurrency returns the concurrency in force for a key; 0 is no limit.
func (q *queue) keyConcurrency(c *account) uint64 {
	if own := c.overrides(command.SetMaxPerKey); own != nil {
		return own.MaxRunning
	}
	return q.settings.MaxPerKey
}

// atConcurrency reports whether workers have as many tasks of the tenant as they may.
func (q *queue) atConcurrency(n *tenant) bool {
	most := q.keyConcurrency(n.account)
	return most != 0 && n.busy >= most
}

// closes reports whether the tenant may start no task.
func (q *queue) closes(n *tenant) bool { return n.account.asleep() || q.atConcurrency(n) }

// opens returns when the key may start its next task.
func (s *throttle) opens() uint64 { return max(s.paused, s.erasing, s.rate.nextStart(s.onTime)) }

// lapses returns the time from which only the override is worth keeping.
func (s *throttle) lapses() uint64 { return max(s.paused, s.erasing, s.onTime) }

// changeThrottle returns the throttle of a key, which it adds if there is none, and calls its write barrier.
// The caller changes it, and then calls review.
func (t *Table) changeThrottle(q *queue, c *account) *throttle {
	q.accounts.saved.BeforeWrite(c.key)
	if c.throttle == nil {
		c.throttle = &throttle{account: c, epoch: q.accounts.epoch}
		q.accounts.throttles[c.key] = c.throttle
		t.countAccountBytes(q, throttleMemory)
	}
	return c.throttle
}

// followRate converts onTime if the rate in force has changed.
func (s *throttle) followRate(r rate, now uint64) {
	if r != s.rate {
		s.onTime, s.rate = r.carry(s.rate, s.onTime, now), r
	}
}

// review opens or closes a key after changeThrottle, and drops a throttle that has no effect any more.
// That may close the account.
func (t *Table) review(a *table.Step, q *queue, c *account) {
	all, s, now := q.accounts, c.throttle, a.Now()
	if s.epoch != all.epoch {
		t.setKeyAlarm(all, s, 0) // the epoch is a part of its order
		s.epoch = all.epoch
	}
	s.followRate(q.keyRate(c), now)

	q.setAsleep(c, s.opens() > now)
	if !s.asleep && c.ready > 0 {
		t.touch(q)
	}

	// A busy key under a rate would need a new throttle with its next start.
	if s.own != nil || s.lapses() > now || (s.rate.every != 0 && !c.idle()) {
		t.armKey(all, s)
		return
	}
	t.setKeyAlarm(all, s, 0)
	c.throttle = nil
	delete(all.throttles, c.key)
	t.countAccountBytes(q, -throttleMemory)
	t.closeIfEmpty(q, c)
}

// setAsleep also brings the key's tenant up to date with its throttle.
func (q *queue) setAsleep(c *account, asleep bool) {
	if c.throttle.asleep {
		q.accounts.throttled -= uint64(c.ready)
	}
	if asleep {
		q.accounts.throttled += uint64(c.ready)
	}
	c.throttle.asleep = asleep

	if !c.idle() {
		n := q.fair.tenants[c.key]
		q.reorder(n, n.turn)
	}
}

// alarm returns when the key needs its next review; 0 is never. Only a key with a ready task needs an exact one.
func (s *throttle) alarm() uint64 {
	switch c := s.account; {
	case s.paused == never: // any alarm makes an idle leader write an entry each second
		return 0
	case s.asleep && c.ready > 0:
		return max(s.opens(), 1)
	case c.idle() && s.own == nil:
		return table.Later(s.lapses()/forgetEvery*forgetEvery, forgetEvery)
	}
	return 0
}

func (t *Table) armKey(all *accounts, s *throttle) { t.setKeyAlarm(all, s, s.alarm()) }

func (t *Table) setKeyAlarm(all *accounts, s *throttle, at uint64) {
	if at == s.wakes {
		return
	}

	filed, listed := s.wakes != 0, len(all.alarms) > 0
	s.wakes = at
	switch {
	case at == 0:
		all.alarms.Remove(int(s.place))
	case filed:
		all.alarms.Fix(int(s.place))
	default:
		all.alarms.Push(s)
	}

	switch {
	case len(all.alarms) == 0:
		t.keyAlarms.Remove(all.place)
	case listed:
		t.keyAlarms.Fix(all.place)
	default:
		t.keyAlarms.Push(all)
	}
}

// wakeKeys reviews the keys whose alarms are due.
func (t *Table) wakeKeys(a *table.Step) {
	for len(t.keyAlarms) > 0 && t.keyAlarms[0].due() <= a.Now() && a.Spend(table.WorkFairKeys) {
		q, c := t.keyAlarms[0].queue, t.keyAlarms[0].alarms[0].account
		t.changeThrottle(q, c)
		t.review(a, q, c)
	}
}

// keyRateChanged makes all alarms of the queue's keys due, without visiting them. A key without an alarm is
// reviewed when it next has a ready task or starts one.
func (t *Table) keyRateChanged(q *queue) {
	if all := q.accounts; all != nil {
		t.setEpoch(all, all.epoch+1)
	}
}

func (t *Table) setEpoch(all *accounts, epoch uint64) {
	all.epoch = epoch
	if len(all.alarms) > 0 {
		t.keyAlarms.Fix(all.place)
	}
}

// chargeKey counts the claim of a task against the rate of its key.
func (t *Table) chargeKey(a *table.Step, x *task) {
	q, c := x.queue, x.account()
	if c == nil || q.keyRate(c).every == 0 {
		return
	}

	s := t.changeThrottle(q, c)
	s.followRate(q.keyRate(c), a.Now())
	s.onTime = table.Later(max(s.onTime, a.Now()), s.rate.every)
	t.review(a, q, c)
}

// refundKey undoes chargeKey for a claim that no handler has used.
func (t *Table) refundKey(a *table.Step, x *task) {
	if c := x.account(); c != nil && c.throttle != nil {
		s := t.changeThrottle(x.queue, c)
		s.onTime -= min(s.onTime, s.rate.every)
		t.review(a, x.queue, c)
	}
}

// pauseKey closes a key for d ns, unless it is paused for longer.
func (t *Table) pauseKey(a *table.Step, q *queue, c *account, d uint64) {
	until := after(a, d)
	if d >= command.Indefinitely {
		until = never
	}

	s := t.changeThrottle(q, c)
	s.paused = max(s.paused, until)
	t.review(a, q, c)
}

// startable reports whether a priority has a ready task whose key is open, if it has any ready task.
func (q *queue) startable(priority int) bool {
	if q.fair == nil {
		return true
	}

	for i := range len(q.choosy) + 1 {
		for _, class := range [...]rank{fresh, lost, suspects} {
			if q.nextOf(q.lineAt(i), priority, class).task != nil {
				return true
			}
		}
	}
	return false
}
