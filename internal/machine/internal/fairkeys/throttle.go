package fairkeys

import (
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A key that its rate or a pause has closed is asleep. Its tasks do not move, and it has at most one alarm, however
// many of them wait.

// Never is the end of an indefinite pause.
const Never = math.MaxUint64

// throttle is the stored state of a fair key. Its times are real times.
type throttle struct {
	account *Account
	own     *command.KeyOverride // nil if it has none
	paused  uint64               // until
	erasing uint64               // until then no task starts, because the next part of a deletion is expected

	onTime uint64     // see table.Rate
	rate   table.Rate // under which onTime was computed
	epoch  uint64     // Keys.epoch at the last review

	wakes  uint64 // 0 if it is not in Keys.alarms
	place  int32
	asleep bool // as of the last review
}

// Asleep reports whether its rate or a pause has closed the key.
func (c *Account) Asleep() bool { return c.throttle != nil && c.throttle.asleep }

// Paused reports whether a pause of the key lasts beyond now. c may be nil.
func (c *Account) Paused(now uint64) bool {
	return c != nil && c.throttle != nil && c.throttle.paused > now
}

func (c *Account) idle() bool { return c.ready == 0 && c.running == 0 }

// overrides returns the key's override if that has the setting, and otherwise nil. c may be nil.
func (c *Account) overrides(s command.Setting) *command.KeyOverride {
	if c == nil || c.throttle == nil || c.throttle.own == nil || c.throttle.own.Set&s == 0 {
		return nil
	}
	return c.throttle.own
}

// rate returns the rate in force for the key.
func (c *Account) rate() table.Rate {
	limits := &c.keys.queue.Settings().PerKey
	if own := c.overrides(command.SetKeyRate); own != nil {
		limits = &own.PerKeySettings
	}
	return table.Rate{Every: limits.Every, Burst: limits.Burst}
}

// Concurrency returns the concurrency in force for the key, given that of its queue; 0 is no limit.
func (c *Account) Concurrency(ofQueue uint64) uint64 {
	if own := c.overrides(command.SetMaxPerKey); own != nil {
		return own.MaxRunning
	}
	return ofQueue
}

// AtConcurrency reports whether workers have as many tasks of the key as they may, given the concurrency of its queue.
func (c *Account) AtConcurrency(ofQueue uint64) bool {
	most := c.Concurrency(ofQueue)
	return most != 0 && uint64(c.running) >= most
}

// opens returns when the key may start its next task.
func (s *throttle) opens() uint64 { return max(s.paused, s.erasing, s.rate.NextStart(s.onTime)) }

// lapses returns the time from which only the override is worth keeping.
func (s *throttle) lapses() uint64 { return max(s.paused, s.erasing, s.onTime) }

// change returns the throttle of the key, which it adds if there is none, and calls its write barrier.
// The caller changes it, and then calls review.
func (c *Account) change() *throttle {
	all := c.keys
	all.saved.BeforeWrite(c.Key)
	if c.throttle == nil {
		c.throttle = &throttle{account: c, epoch: all.epoch}
		all.throttles[c.Key] = c.throttle
		all.countBytes(ThrottleMemory)
	}
	return c.throttle
}

// followRate converts onTime if the rate in force has changed.
func (s *throttle) followRate(r table.Rate, now uint64) {
	if r != s.rate {
		s.onTime, s.rate = r.Carry(s.rate, s.onTime, now), r
	}
}

// review opens or closes the key, and drops a throttle that has no effect any more. That may close the account.
func (s *throttle) review(now uint64) {
	c, all := s.account, s.account.keys
	if s.epoch != all.epoch {
		s.setAlarm(0) // the epoch is a part of its order
		s.epoch = all.epoch
	}
	s.followRate(c.rate(), now)

	s.setAsleep(s.opens() > now)
	if !s.asleep && c.ready > 0 {
		all.queue.Assignable()
	}

	// A busy key under a rate would need a new throttle with its next start.
	if s.own != nil || s.lapses() > now || (s.rate.Every != 0 && !c.idle()) {
		s.arm()
		return
	}
	s.setAlarm(0)
	c.throttle = nil
	delete(all.throttles, c.Key)
	all.countBytes(-ThrottleMemory)
	c.closeIfEmpty()
}

// setAsleep also tells the queue, because an override or a pause may have changed too.
func (s *throttle) setAsleep(asleep bool) {
	c := s.account
	if s.asleep {
		c.keys.throttled -= uint64(c.ready)
	}
	if asleep {
		c.keys.throttled += uint64(c.ready)
	}
	s.asleep = asleep

	if c.fileLetters() {
		c.keys.queue.LettersChanged()
	}
	if !c.idle() {
		c.keys.queue.Changed(c)
	}
}

// Charge counts a claim against the rate of the key.
func (c *Account) Charge(now uint64) {
	r := c.rate()
	if r.Every == 0 {
		return
	}

	s := c.change()
	s.followRate(r, now)
	s.onTime = table.Later(max(s.onTime, now), r.Every)
	s.review(now)
}

// Refund undoes Charge for a claim that no handler has used.
func (c *Account) Refund(now uint64) {
	if c.throttle != nil {
		s := c.change()
		s.onTime -= min(s.onTime, s.rate.Every)
		s.review(now)
	}
}

// Pause closes the key until a time, unless it is paused for longer.
func (c *Account) Pause(until, now uint64) {
	s := c.change()
	s.paused = max(s.paused, until)
	s.review(now)
}

// Resume ends a pause.
func (c *Account) Resume(now uint64) {
	s := c.change()
	s.paused = 0
	s.review(now)
}

// Override replaces the key's own limits.
func (c *Account) Override(o command.KeyOverride, now uint64) {
	s := c.change()
	s.own = nil
	if o.Set != 0 {
		s.own = &o
	}
	s.review(now)
}

// HoldForDeletion closes the key until a time, or until Reset.
func (c *Account) HoldForDeletion(until, now uint64) {
	s := c.change()
	s.erasing = until
	s.review(now)
}

// HeldForDeletion reports whether HoldForDeletion is in force. c may be nil.
func (c *Account) HeldForDeletion(now uint64) bool {
	return c != nil && c.throttle != nil && c.throttle.erasing > now
}

// Busy reports whether a worker has a task of the key. c may be nil.
func (c *Account) Busy() bool { return c != nil && c.running > 0 }

// Reset removes all that is stored of the key.
func (c *Account) Reset(now uint64) {
	s := c.change()
	s.own, s.paused, s.erasing, s.onTime = nil, 0, 0, 0
	s.review(now)
}
