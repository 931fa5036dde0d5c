package scheduler

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A snapshot has the ready tasks in the order of their lists, and reading it calls Join and Move for each. That
// rebuilds the lines and tenants. This file codes the rest, in parts that lie in different sections.

// Fields codes the labels and the reader of a worker. Its write barrier belongs to the caller.
func (w *Worker) Fields(k *codec.Coder) {
	codec.Strings(k, &w.labels)
	if k.Has(version.Second) {
		k.Uint64(&w.reader)
	}
}

// WriteWaiting writes for each scheduler the sessions of its waiting workers. A reader calls Wait in that order.
func WriteWaiting(k *codec.Coder, all []*Scheduler) {
	saved := func(s *Scheduler) *table.Barrier { return &s.savedWorkers }
	table.WriteEach(k, all, saved, func(k *codec.Coder, s *Scheduler) {
		n := 0
		for w := s.workers.first(); w != nil; w = s.workers.next(w) {
			n++
		}
		k.Count(n)
		for w := s.workers.first(); w != nil; w = s.workers.next(w) {
			k.Uint64((*uint64)(&w.Session.ID))
		}
	})
}

// SkipFields codes the skips of the open line.
func (s *Scheduler) SkipFields(k *codec.Coder) { s.open.skips.fields(k) }

func (n *skips) fields(k *codec.Coder) {
	for p := range n {
		k.Uint8(&n[p])
	}
}

// TurnFields codes the turns, and the skips of the other lines. It follows the tasks.
func (s *Scheduler) TurnFields(k *codec.Coder) {
	if k.Has(version.Third) {
		s.lineFields(k)
	}
	if s.fair == nil {
		return
	}

	k.Uint64(&s.fair.lastTurn)
	k.Uint64(&s.fair.unkeyedTurn)
	if !k.Reading {
		k.Defer(s.FreezeTenants(k).WriteAll)
		return
	}

	for _, key := range table.SortedKeys(s.fair.tenants) {
		n := s.fair.tenants[key]
		var turn uint64
		k.Uint64(&turn)
		s.reorder(n, turn, n.closed)
		for i := 0; k.Has(version.Third) && i < len(n.backlogs); i++ {
			k.Uint64(&turn)
			n.backlogs[i].setTurn(turn)
		}
	}
}

func (s *Scheduler) lineFields(k *codec.Coder) {
	if s.fair != nil {
		for l := range s.lines() {
			for p := range l.unkeyedTurns {
				k.Uint64(&l.unkeyedTurns[p])
			}
		}
	}
	for _, l := range s.constrained {
		l.skips.fields(k)
	}
}

// FreezeTenants returns an image of the tenants, or nil if there is none. An entry writes the tenant's turns, and links
// to the first task of each of its backlogs, by a [command.TaskID] or a slice of them.
func (s *Scheduler) FreezeTenants(k *codec.Coder) *table.MapImage {
	if s.fair == nil {
		return nil
	}

	tasks := s.shared.Tasks
	return table.FreezeMap(k, &s.savedTenants, s.fair.tenants, func(k *codec.Coder, _ string, n *tenant) any {
		k.Uint64(&n.turn)
		for i := 0; k.Has(version.Third) && i < len(n.backlogs); i++ {
			k.Uint64(&n.backlogs[i].turn)
		}

		if len(n.backlogs) == 1 {
			return tasks.ID(n.backlogs[0].tasks.First)
		}
		var heads []command.TaskID
		for _, b := range n.backlogs {
			heads = append(heads, tasks.ID(b.tasks.First))
		}
		return heads
	})
}
