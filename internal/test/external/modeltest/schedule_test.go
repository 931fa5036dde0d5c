package modeltest

import (
	"cmp"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

const (
	scheduleName = "ticks"
	tickEvery    = time.Second
)

// schedule is what the caller knows of a queue's schedule. A tick's payload is its negated time since the seed began.
type schedule struct {
	ticks  map[int]*task // by payload
	exists bool
	paused time.Time      // zero unless it is paused
	pauses [][2]time.Time // that have ended
}

func controlSchedule(c *call) error {
	s := &c.queue.schedule
	switch {
	case !s.exists || c.oneIn(3):
		s.exists = true
		payload := func(tick time.Time) int { return -1 - int(tick.Sub(c.began)/time.Microsecond) }
		opts := []workqueue.TaskOption{workqueue.OrderKey(scheduleName)}
		if c.oneIn(2) {
			opts = append(opts, pick(c.dice, workqueue.Unique(scheduleName, 0), workqueue.ExpireAfter(time.Second)))
		}
		catchUp := pick(c.dice, workqueue.RunOnce, workqueue.RunAll, workqueue.SkipMissed)
		return c.handle.Cron(c.ctx, scheduleName, workqueue.Every(tickEvery), payload, catchUp, opts...)
	case !s.paused.IsZero():
		s.endPause()
		return c.handle.ResumeCron(c.ctx, scheduleName)
	case c.oneIn(2):
		s.paused = time.Now()
		return c.handle.PauseCron(c.ctx, scheduleName)
	}
	all, err := c.handle.Crons(c.ctx)
	c.check(err != nil || len(all) == 1 && !all[0].Paused, "Crons lists the schedule", nil, all)
	return cmp.Or(err, c.checkRuns())
}

func (s *schedule) endPause() {
	s.pauses, s.paused = append(s.pauses, [2]time.Time{s.paused, time.Now()}), time.Time{}
}

// tickTask returns the task of a tick, which the model learns of when it first starts.
func (m *model) tickTask(q *queue, t *workqueue.Task[int]) *task {
	s := &q.schedule
	x := s.ticks[t.Payload]
	if x == nil {
		tick := m.began.Add(time.Duration(-1-t.Payload) * time.Microsecond)
		x = &task{id: t.ID, queue: q, tick: true, order: scheduleName, submitted: tick}
		x.request = request{payload: len(m.works), notBefore: tick, maxAttempts: q.config.MaxAttempts, timeout: timeout, text: "tick"}
		m.works, s.ticks[t.Payload] = append(m.works, &work{task: x, behavior: succeeds, takes: 50 * time.Millisecond}), x
		m.record(x)
		skipped := !s.paused.IsZero() && tick.After(s.paused.Add(clockError))
		for _, p := range s.pauses {
			skipped = skipped || tick.After(p[0].Add(clockError)) && tick.Before(p[1].Add(-clockError))
		}
		m.check(!skipped, "a paused schedule skips its ticks", x, tick.Sub(m.began))
	}
	m.check(x.id == t.ID, "each tick becomes one task", x, t.ID)
	return x
}
