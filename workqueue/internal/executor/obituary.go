package executor

import (
	"sync"
	"time"
)

// sayEvery is the least time between two lines of an obituary: a service that cannot read its
// payloads has thousands of such tasks a second.
const sayEvery = 10 * time.Second

// obituary tells the log of tasks of one queue that go wrong for one reason. Nobody may look at the
// results of tasks before somebody misses them.
type obituary struct {
	mu     sync.Mutex // guards what follows
	said   time.Time
	unsaid int
}

func (o *obituary) tell(e *Env, queue string, j *Job, what, why string, attrs ...any) {
	o.mu.Lock()
	now := time.Now()
	if !o.said.IsZero() && now.Sub(o.said) < sayEvery {
		o.unsaid++
		o.mu.Unlock()
		return
	}
	others := o.unsaid
	o.said, o.unsaid = now, 0
	o.mu.Unlock()
	e.Log.Warn(what, append([]any{"queue", queue, "task", j.ID, "attempt", j.Attempt, "err", why, "others since the last line", others}, attrs...)...)
}
