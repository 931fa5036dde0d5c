package fairkeys

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// Describe returns the state of a task, its pool if it is finished, and its weight.
type Describe func(command.TaskID) (state command.TaskState, pool int, weight uint64)

// Check verifies all that is derived for the keys of the queues.
func (t *Table) Check(queues []*Keys, describe Describe) error {
	var bytes uint64
	listed := 0
	for _, all := range queues {
		if err := all.check(describe); err != nil {
			return fmt.Errorf("tasks: queue %q: %w", all.queue.Settings().Queue, err)
		}
		bytes += all.bytes
		if len(all.alarms) > 0 {
			listed++
		}
	}

	if bytes != t.bytes || listed != len(t.alarms) {
		return fmt.Errorf("tasks: %d bytes of fair keys and %d queues with alarms are counted as %d and %d",
			bytes, listed, t.bytes, len(t.alarms))
	}
	return nil
}

func (all *Keys) check(describe Describe) error {
	throttled, bytes := uint64(0), uint64(keysMemory)
	alarms, throttles := 0, 0
	for key, c := range all.byKey {
		if err := c.check(describe); err != nil {
			return fmt.Errorf("fair key %q %w", key, err)
		}

		bytes += AccountMemory + uint64(len(key))
		if c.Asleep() {
			throttled += uint64(c.ready)
		}
		if c.throttle != nil {
			bytes += ThrottleMemory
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
	return nil
}

func (c *Account) check(describe Describe) error {
	var recount Account
	var held [Pools + 1]uint64 // the last is of the expired tasks
	var unfinished uint64
	for id := range c.Tasks() {
		state, pool, weight := describe(id)
		recount.count(state, 1)
		if state >= command.StateDone {
			held[pool] += weight
		} else if state != command.StateStopping {
			unfinished += weight
		}
	}

	weights := [...]uint64{c.held[Results].size[ByWeight], c.held[Letters].size[ByWeight], c.expiredWeight}
	switch s := c.throttle; {
	case recount.counts() != c.counts() || held != weights:
		return fmt.Errorf("has %d tasks and keeps %d bytes, which are counted as %d and %d", recount.counts(), held, c.counts(), weights)
	case unfinished != c.unfinishedWeight:
		return fmt.Errorf("has %d bytes of unfinished tasks, which are counted as %d", unfinished, c.unfinishedWeight)
	case s == nil && c.members.First == 0:
		return errors.New("has an empty account")
	case s != nil && s.wakes != s.alarm():
		return fmt.Errorf("wakes at %d instead of %d", s.wakes, s.alarm())
	}
	return nil
}

func (c *Account) counts() [4]uint32 { return [...]uint32{c.unstarted, c.ready, c.running, c.dead} }
