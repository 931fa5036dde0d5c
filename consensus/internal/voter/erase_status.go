package voter

import (
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

// leastErasureSlack keeps an ordinary snapshot from being reported under a very short limit.
const leastErasureSlack = 5 * time.Second

// erasureStatus knows whether the eraser is late. It reads no wall clock, so a jump of one raises no alarm.
type erasureStatus struct {
	mu    sync.Mutex // guards what follows
	limit time.Duration
	round uint64    // the index of the last round
	began time.Time // when the eraser first saw it
	next  time.Time // when the round after it is late

	obstacle string    // see eraser.step
	deadline time.Time // when the obstacle has lasted too long
}

// note records the outcome of a step.
func (s *erasureStatus) note(due machine.Erasure, obstacle string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slack := max(due.Limit/16, leastErasureSlack)
	grace := min(slack, time.Minute)
	if s.round != due.Snapshot || s.limit != due.Limit {
		s.began, s.next = now, now.Add(due.Interval()+slack)
	}

	// The age of the round survives a restart, but a replica that has just started gets some time in any case.
	if s.obstacle == "" || s.limit != due.Limit {
		s.deadline = now.Add(max(slack-due.Age, grace))
	}

	// Every round first waits for its snapshot. That must not hide what has held up the round before.
	if obstacle != "" && now.After(s.deadline) && now.Sub(s.began) < grace {
		obstacle = s.obstacle
	}
	s.limit, s.round, s.obstacle = due.Limit, due.Snapshot, obstacle
}

// overdue returns why the files may hold deleted data for too long, or "".
func (s *erasureStatus) overdue(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.limit == 0:
		return ""
	case s.obstacle != "" && now.After(s.deadline):
		return s.obstacle
	case now.After(s.next):
		return "the replica does not follow a leader"
	default:
		return ""
	}
}

// ErasureOverdue returns why the replica's files may hold data that was deleted longer ago than the limit
// erasure_seconds allows, or "".
func (v *Voter) ErasureOverdue() string { return v.erasure.overdue(time.Now()) }

// ErasureLimit returns the limit erasure_seconds as this replica knows it, or 0 if the cluster version has none.
func (v *Voter) ErasureLimit() time.Duration { return v.erasureDue().Limit }
