package tasktable

import (
	"math/bits"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func rateOf(s *command.QueueSettings) table.Rate { return table.Rate{Every: s.Every, Burst: s.Burst} }

// nextStart returns the cluster time from which the next task may be started; what has
// passed is now.
func (q *queue) nextStart() uint64 { return max(q.still, rateOf(&q.settings).NextStart(q.onTime)) }

// refundStart gives back the start that a claim has taken from its queue and key, if e shows that no handler has
// used it. The claim could have started just now, so its replacement adds no burst. A claim that ends with its
// session stays counted, because it may have started.
func (t *Table) refundStart(a *table.Step, x *task, e *command.End) {
	if t.fifth() && (e.How == command.EndTransfer || e.How == command.EndRelease && e.Unstarted) {
		x.queue.onTime -= min(x.queue.onTime, x.queue.settings.Every)
		if c := x.account(); c != nil {
			c.Refund(a.Now())
		}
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
		q.onTime = r.Carry(rateOf(before), q.onTime, clock)
	}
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
