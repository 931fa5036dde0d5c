package tasktable

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (s *throttle) Fields(k *codec.Coder) {
	if codec.Optional(k, &s.own) {
		s.own.Fields(k)
	}
	k.RealTime(&s.paused)
	k.RealTime(&s.erasing)
	k.RealTime(&s.onTime)
	k.Uint64(&s.rate.every)
	k.Uint64(&s.rate.burst)
	k.Uint64(&s.epoch)
	k.Bool(&s.asleep)
}

// ThrottleFields codes the throttles of the fair keys. It follows the tasks and their turns.
func (t *Table) ThrottleFields(k *codec.Coder) {
	for _, q := range t.sortedQueues(k) {
		if k.Reading {
			t.readThrottles(k, q)
			continue
		}

		if q.accounts == nil {
			k.Uint64(new(uint64))
			k.Count(0)
			continue
		}
		k.Uint64(&q.accounts.epoch)
		table.WriteMap(k, &q.accounts.saved, q.accounts.throttles, func(k *codec.Coder, key string, s *throttle) any {
			k.String(&key)
			s.Fields(k)
			return nil
		})
	}
}

func (t *Table) readThrottles(k *codec.Coder, q *queue) {
	var epoch uint64
	k.Uint64(&epoch)
	for n := k.Count(0); n > 0 && k.Err == nil; n-- {
		var key string
		var s throttle
		k.String(&key)
		s.Fields(k)

		c := t.openAccount(q, key)
		if key == "" || c.throttle != nil || s.epoch > epoch {
			k.Fail("throttle of a fair key")
			return
		}
		t.setThrottle(q, c, s)
	}

	if q.accounts != nil {
		t.setEpoch(q.accounts, epoch)
	}
}

// setThrottle gives a key the stored fields of s.
func (t *Table) setThrottle(q *queue, c *account, s throttle) {
	to := t.changeThrottle(q, c)
	t.setKeyAlarm(q.accounts, to, 0)

	asleep := s.asleep
	s.account, s.wakes, s.asleep = c, 0, to.asleep
	*to = s
	q.setAsleep(c, asleep)
	t.armKey(q.accounts, to)
}

// KeepThrottles keeps the present pauses and overrides of keys over a restore, and their recent starts. The backup
// fills in what a key does not have now. It follows KeepSettings. The restore has changed real time from was to now.
func (t *Table) KeepThrottles(present *Table, was, now uint64) {
	convert := func(at uint64) uint64 {
		switch {
		case at == never:
			return never
		case at <= was:
			return 0
		}
		return table.Later(now, at-was)
	}

	// In any order: heaps are ordered by what is in them (R1).
	for name, q := range present.queues {
		if q.accounts == nil {
			continue
		}

		mine := t.queues[name]
		for key, s := range q.accounts.throttles {
			c := t.openAccount(mine, key)
			merged := *t.changeThrottle(mine, c)
			if s.own != nil {
				merged.own = s.own
			}
			if s.paused > was {
				merged.paused = convert(s.paused)
			}
			if s.onTime > was {
				merged.onTime, merged.rate = convert(s.onTime), s.rate
			}
			merged.asleep = true // until its review
			t.setThrottle(mine, c, merged)
		}
	}

	for _, q := range t.queues {
		t.keyRateChanged(q) // the queue has the present settings now
	}
}

// checkAccounts verifies all that is derived for the fair keys.
func (t *Table) checkAccounts() error {
	var bytes uint64
	listed := 0
	for name, q := range t.queues {
		if q.accounts == nil {
			continue
		}

		if err := q.accounts.check(); err != nil {
			return fmt.Errorf("tasks: queue %q: %w", name, err)
		}
		bytes += q.accounts.bytes
		if len(q.accounts.alarms) > 0 {
			listed++
		}
	}

	if bytes != t.accountBytes || listed != len(t.keyAlarms) {
		return fmt.Errorf("tasks: %d bytes of fair keys and %d queues with alarms are counted as %d and %d",
			bytes, listed, t.accountBytes, len(t.keyAlarms))
	}
	return nil
}

func (all *accounts) check() error {
	throttled, bytes := uint64(0), uint64(accountsMemory)
	alarms, throttles := 0, 0
	for key, c := range all.byKey {
		if err := c.check(); err != nil {
			return fmt.Errorf("fair key %q %w", key, err)
		}

		bytes += accountMemory + uint64(len(key))
		if c.asleep() {
			throttled += uint64(c.ready)
		}
		if c.throttle != nil {
			bytes += throttleMemory
			throttles++
		}
		if c.throttle != nil && c.throttle.wakes != 0 {
			alarms++
		}
	}

	if throttled != all.throttled || bytes != all.bytes || alarms != len(all.alarms) || throttles != len(all.throttles) {
		return fmt.Errorf("%d throttled tasks, %d bytes, %d alarms and %d throttles are counted as %d, %d, %d and %d",
			throttled, bytes, alarms, throttles, all.throttled, all.bytes, len(all.alarms), len(all.throttles))
	}

	for pool := range all.held {
		oldest := all.queue.keptIn(pool).First
		for oldest != nil && oldest.account() != nil {
			oldest = oldest.mates.Next
		}
		if oldest != all.held[pool].oldestUnkeyed {
			return fmt.Errorf("the oldest finished task without a key in pool %d is not known", pool)
		}
	}
	return nil
}

func (c *account) check() error {
	var count [command.NumStates]uint32
	var held [heldPools]uint64
	for x := c.all.First; x != nil; x = inAccount(x).Next {
		count[x.place]++
		if x.place >= command.StateDone && x.pool() < heldPools {
			held[x.pool()] += x.keptBytes() + taskRoom
		}
	}

	var unstarted uint32
	for _, n := range count[:command.StateRunning] {
		unstarted += n
	}
	have := [...]uint32{unstarted, count[command.StateReady], count[command.StateRunning] + count[command.StateStopping], count[command.StateDead]}
	counted := [...]uint32{c.unstarted, c.ready, c.running, c.dead}
	weights := [heldPools]uint64{c.held[resultPool].size[byWeight], c.held[letterPool].size[byWeight]}

	switch s := c.throttle; {
	case have != counted || held != weights:
		return fmt.Errorf("has %d tasks and keeps %d bytes, which are counted as %d and %d", have, held, counted, weights)
	case s == nil && c.all.First == nil:
		return errors.New("has an empty account")
	case s != nil && s.wakes != s.alarm():
		return fmt.Errorf("wakes at %d instead of %d", s.wakes, s.alarm())
	}
	return nil
}
