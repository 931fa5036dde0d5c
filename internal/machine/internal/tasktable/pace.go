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

// nextStart returns the cluster time from which the next task may be started; what has
// passed is now.
func (q *queue) nextStart() uint64 {
	over, early := bits.Mul64(q.settings.Every, max(q.settings.Burst, 1)-1)
	if over > 0 { // the burst is longer than time
		early = 1<<64 - 1
	}
	if q.settings.Every == 0 || q.onTime <= early {
		return q.still
	}
	return max(q.still, q.onTime-early)
}

// refundStart gives back the start that a claim has taken, if e shows that no handler has used it. The
// claim could have started just now, so its replacement adds no burst. A claim that ends with its session
// stays counted, because it may have started.
func (t *Table) refundStart(q *queue, e *command.End) {
	if t.fifth() && (e.How == command.EndTransfer || e.How == command.EndRelease && e.Unstarted) {
		q.onTime -= min(q.onTime, q.settings.Every)
	}
}

// repace forgets what was started under another pace, as far as it would keep the next start
// waiting for longer than the present one ever does.
func (q *queue) repace(clock uint64) {
	if over, all := bits.Mul64(q.settings.Every, max(q.settings.Burst, 1)); over == 0 {
		q.onTime = min(q.onTime, table.Later(clock, all))
	}
}

// carryStarts follows a change of the pace, from version 4 on. The starts that were allowed at once
// under the earlier settings still are, up to the new burst, and no more. Without an earlier pace
// the whole burst is allowed.
func (q *queue) carryStarts(before *command.QueueSettings, clock uint64) {
	now := &q.settings
	if before.Every == now.Every && before.Burst == now.Burst {
		return
	}
	oldOver, oldSpan := bits.Mul64(before.Every, max(before.Burst, 1))
	newOver, newSpan := bits.Mul64(now.Every, max(now.Burst, 1))
	if before.Every == 0 || oldOver > 0 || newOver > 0 {
		q.onTime = min(q.onTime, clock)
		return
	}
	credit := oldSpan - min(oldSpan, q.onTime-min(q.onTime, clock))
	if hi, lo := bits.Mul64(credit, now.Every); hi < before.Every {
		credit, _ = bits.Div64(hi, lo, before.Every)
	} else {
		credit = newSpan
	}
	q.onTime = table.Later(clock, newSpan-min(newSpan, credit))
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
