package fairkeys

import (
	"cmp"
	"time"

	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// The throttle of an idle key is dropped at a multiple of this, so that many of them share one entry.
const forgetEvery = uint64(time.Minute)

// Less puts first the throttles that have not been reviewed since the queue's rate changed.
func (s *throttle) Less(o *throttle) bool {
	if s.epoch != o.epoch {
		return s.epoch < o.epoch
	}
	if s.wakes != o.wakes {
		return s.wakes < o.wakes
	}
	return s.account.Key < o.account.Key
}

func (s *throttle) SetIndex(i int) { s.place = int32(i) }

// due returns the real time of the first alarm, which must exist.
func (all *Keys) due() uint64 {
	if first := all.alarms[0]; first.epoch == all.epoch {
		return first.wakes
	}
	return 0
}

// Less orders queues by their first alarms.
func (all *Keys) Less(o *Keys) bool {
	return cmp.Or(cmp.Compare(all.due(), o.due()), cmp.Compare(all.queue.Settings().Queue, o.queue.Settings().Queue)) < 0
}

// SetIndex is for [table.Heap].
func (all *Keys) SetIndex(i int) { all.place = i }

// alarm returns when the key needs its next review; 0 is never. Only a key with a ready task needs an exact one.
func (s *throttle) alarm() uint64 {
	switch c := s.account; {
	case s.paused == Never: // any alarm makes an idle leader write an entry each second
		return 0
	case s.asleep && c.ready > 0:
		return max(s.opens(), 1)
	case c.idle() && s.own == nil:
		return table.Later(s.lapses()/forgetEvery*forgetEvery, forgetEvery)
	}
	return 0
}

func (s *throttle) arm() { s.setAlarm(s.alarm()) }

func (s *throttle) setAlarm(at uint64) {
	if at == s.wakes {
		return
	}

	all := s.account.keys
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
		all.table.alarms.Remove(all.place)
	case listed:
		all.table.alarms.Fix(all.place)
	default:
		all.table.alarms.Push(all)
	}
}

// NextDue returns the real time of the first alarm.
func (t *Table) NextDue() (at uint64, some bool) {
	if len(t.alarms) == 0 {
		return 0, false
	}
	return t.alarms[0].due(), true
}

// Wake reviews the keys whose alarms are due, within the budget.
func (t *Table) Wake(a *table.Step) {
	for len(t.alarms) > 0 && t.alarms[0].due() <= a.Now() && a.Spend(table.WorkFairKeys) {
		t.alarms[0].alarms[0].account.change().review(a.Now())
	}
}

// RateChanged makes all alarms of the queue due, without visiting them. A key without an alarm is reviewed when it
// next has a ready task or starts one. all may be nil.
func (all *Keys) RateChanged() {
	if all != nil {
		all.setEpoch(all.epoch + 1)
	}
}

func (all *Keys) setEpoch(epoch uint64) {
	all.epoch = epoch
	if len(all.alarms) > 0 {
		all.table.alarms.Fix(all.place)
	}
}
