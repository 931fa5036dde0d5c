package scheduler

import (
	"fmt"
	"iter"

	"github.com/clatter-go/clatter/internal/command"
)

// Check verifies the counts, the caches and the order of the turns, given all tasks of the queue with their states.
func (s *Scheduler) Check(tasks iter.Seq2[Task, command.TaskState]) error {
	var ready [command.NumPriorities]uint32
	var ranked [NumRanks]uint32
	members, readyIn, running := map[*Line]int{}, map[*Line]uint64{}, map[string]uint64{}
	for t, state := range tasks {
		members[t.Line]++
		if state == command.StateReady {
			ready[t.Priority]++
			ranked[t.Rank.class()]++
			readyIn[s.lineOf(&t)]++
		}
		if state.Busy() {
			running[t.Key]++
		}
		if t.Key != "" && isActive(state) && !s.knows(&t) {
			return fmt.Errorf("key %q has no turn, or is not known to be closed=%v", t.Key, t.KeyClosed)
		}
	}
	if ready != s.ready || ranked != s.ranked {
		return fmt.Errorf("the ready tasks are %d by priority and %d by class, counted as %d and %d", ready, ranked, s.ready, s.ranked)
	}

	for l := range s.lines() {
		if (l != &s.open && (l.members == 0 || l.members != members[l])) || l.ready != readyIn[l] {
			return fmt.Errorf("line %v has %d tasks and %d ready ones, counted as %d and %d", l.constraints, members[l], readyIn[l], l.members, l.ready)
		}
		if _, served := s.workers.pick(&l.constraints, Fresh); l.unserved && served {
			return fmt.Errorf("line %v is skipped, although a worker waits for it", l.constraints)
		}
	}
	return s.checkTenants(running)
}

func (s *Scheduler) knows(t *Task) bool {
	return s.fair != nil && s.fair.tenants[t.Key] != nil && s.fair.tenants[t.Key].closed == t.KeyClosed
}

func (s *Scheduler) checkTenants(running map[string]uint64) error {
	if s.fair == nil {
		return nil
	}

	taken := map[uint64]bool{s.fair.unkeyedTurn: true}
	for key, n := range s.fair.tenants {
		if n.running != running[key] {
			return fmt.Errorf("key %q has %d running tasks, counted as %d", key, running[key], n.running)
		}
		if taken[n.turn] || n.turn > s.fair.lastTurn {
			return fmt.Errorf("key %q has the wrong turn %d", key, n.turn)
		}
		taken[n.turn] = true

		for _, b := range n.backlogs {
			h := *b.heap()
			inOrder := h[b.index] == b && !b.Less(h[max(b.index-1, 0)/2])
			if b.tasks.First == 0 || b.turn > s.fair.lastTurn || !inOrder {
				return fmt.Errorf("the ready tasks of key %q are out of turn", key)
			}
		}
	}
	return nil
}
