package workqueue

import (
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/check"
)

// ExpireAfter keeps a task from starting later than d after it is due: after its tick if it is given
// to [Queue.Cron] or [Queue.PutCron], and otherwise after its submit, [Delay] or [At]. Like a [Deadline] it makes the
// task dead, and it also ends retries. A tick that has expired before any node could submit it makes
// no task. d must be above 0 and at most 365 days.
func ExpireAfter(d time.Duration) TaskOption {
	return func(s *spec) { s.Expiry, s.expires = d, true }
}

// applyExpiry checks ExpireAfter and turns it into a deadline, unless there is an earlier one.
func (s *spec) applyExpiry() error {
	if !s.expires {
		return nil
	}
	if s.Expiry <= 0 || s.Expiry > mostTime {
		return check.Invalid("ExpireAfter", "is %v, not above 0 and at most %v", s.Expiry, mostTime)
	}
	due := time.Now()
	if s.At.After(due) {
		due = s.At
	}
	if end := due.Add(s.Expiry); s.Deadline.IsZero() || end.Before(s.Deadline) {
		s.Deadline = end
	}
	return nil
}
