package tasktable

import (
	"math/bits"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A queue may have a pace: one start every so often on average, and a burst of them that
// may come early. It is the virtual scheduling algorithm of ITU-T I.371, annex A: onTime is
// when the next start would be as the average demands, and how much earlier it may be is
// the burst. So one number is the whole state, and no start is ever forgotten.

// rate is the pace of a queue or of a fair key. An every of 0 is no limit.
type rate struct{ every, burst uint64 }

func rateOf(s *command.QueueSettings) rate { return rate{s.Every, s.Burst} }

// nextStart returns the time from which the next task may be started; 0 is at once.
func (r rate) nextStart(onTime uint64) uint64 {
	over, early := bits.Mul64(r.every, max(r.burst, 1)-1)
	if over > 0 { // the burst is longer than time
		early = 1<<64 - 1
	}
	if r.every == 0 || onTime <= early {
		return 0
	}
	return onTime - early
}

// nextStart returns the cluster time from which the next task may be started; what has
// passed is now.
func (q *queue) nextStart() uint64 { return max(q.still, rateOf(&q.settings).nextStart(q.onTime)) }

// refundStart gives back the start that a claim has taken from its queue and key, if e shows that no handler has
// used it. The claim could have started just now, so its replacement adds no burst. A claim that ends with its
// session stays counted, because it may have started.
func (t *Table) refundStart(a *table.Step, x *task, e *command.End) {
	if t.fifth() && (e.How == command.EndTransfer || e.How == command.EndRelease && e.Unstarted) {
		x.queue.onTime -= min(x.queue.onTime, x.queue.settings.Every)
		t.refundKey(a, x)
	}
}

// repace forgets what was started under another pace, as far as it would keep the next start
// waiting for longer than the present one ever does.
func (q *queue) repace(clock uint64) {
	if over, all := bits.Mul64(q.settings.Every, max(q.settings.Burst, 1)); over == 0 {
		q.onTime = min(q.onTime, table.Later(clock, all))
	}
}

// carryStarts follows a change of the pace, from version 4 on.
func (q *queue) carryStarts(before *command.QueueSettings, clock uint64) {
	if r := rateOf(&q.settings); r != rateOf(before) {
		q.onTime = r.carry(rateOf(before), q.onTime, clock)
	}
}

// carry converts onTime from an earlier rate. The starts that were allowed at once under that one still are, up to
// the new burst, and no more. Without an earlier limit the whole burst is allowed.
func (r rate) carry(before rate, onTime, now uint64) uint64 {
	oldOver, oldSpan := bits.Mul64(before.every, max(before.burst, 1))
	newOver, newSpan := bits.Mul64(r.every, max(r.burst, 1))
	if before.every == 0 || oldOver > 0 || newOver > 0 {
		return min(onTime, now)
	}
	credit := oldSpan - min(oldSpan, onTime-min(onTime, now))
	if hi, lo := bits.Mul64(credit, r.every); hi < before.every {
		credit, _ = bits.Div64(hi, lo, before.every)
	} else {
		credit = newSpan
	}
	return table.Later(now, newSpan-min(newSpan, credit))
}

// pace makes the clock look at the queue again at a time; 0 is not needed any more.
func (t *Table) pace(q *queue, at uint64) {
	filed := q.opens != 0
	switch q.opens = at; {
	case filed && at == 0:
		t.paced.Remove(q.place)
	case filed:
		t.paced.Fix(q.place)
	case at != 0:
		t.paced.Push(q)
	}
}

func (q *queue) Less(o *queue) bool {
	return q.opens < o.opens || q.opens == o.opens && q.settings.Queue < o.settings.Queue
}

func (q *queue) SetIndex(i int) { q.place = i }

// revisit has a queue looked at again by the next entry.
func (t *Table) revisit(a *table.Step, q *queue) { t.pace(q, max(a.Clock, 1)) }
