package api

import (
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/operator"
	"github.com/clatter-go/clatter/workqueue"
)

// abandonedTask is an attempt that a timeout or a cancellation has ended without its worker. If the worker
// only renews its session from then on, it is stuck in its handler, and each retry can take another one.
type abandonedTask struct {
	queue string
	id    workqueue.TaskID
	at    time.Time
	noted sync.Once
}

// hungWith returns the task in which the session's worker is stuck, or nil. A client that replaces hung
// handlers gets one TTL to do so.
func (s *callerSession) hungWith() *abandonedTask {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.abandoned.Load(); t != nil && s.reserving.Load() == 0 && s.heard.Sub(t.at) > s.cluster.TTL() {
		return t
	}
	return nil
}

// isOccupiedWith reports whether the session is alive, and has neither asked for nor finished a task since t.
func (s *callerSession) isOccupiedWith(t *abandonedTask) bool {
	return s.abandoned.Load() == t && s.reserving.Load() == 0 && s.cluster.Valid()
}

// noteIfHung logs and counts a stuck worker once.
func (s *callerSession) noteIfHung() {
	if t := s.hungWith(); t != nil {
		t.noted.Do(func() { s.h.note(hung, s.owner, fmt.Sprintf("task %s of queue %s", t.id, display.Quote(t.queue))) })
	}
}

// describeHung counts the workers that are stuck now.
func (h *Handler) describeHung(d *operator.Details) {
	for _, s := range h.sessions.all() {
		if t := s.hungWith(); t != nil {
			if d.HungWorkers == nil {
				d.HungWorkers = map[string]int{}
			}
			d.HungWorkers[t.queue]++
		}
	}
}
