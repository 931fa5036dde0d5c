package workqueue

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// Steals is a row of the matrix of who took volatile tasks from whom.
type Steals struct {
	From string     // the node that the tasks were submitted on
	By   []NodeLoad // who took some, by name
	Err  error      // not nil: From has not answered, and By is unknown
}

// Steals asks all living nodes who has taken how many tasks of a volatile queue from them, and
// returns a row for each, by name. It waits for 2 s at most: the rows of nodes that have not
// answered then, or when ctx ends, say so. Nothing is stolen from a durable queue: that is an
// [*InvalidError].
func (q *Queue[T]) Steals(ctx context.Context) ([]Steals, error) {
	v, ok := q.executor.keeper.(*volatile)
	if !ok {
		return nil, q.failed("steals of", invalid("Steals", "needs a volatile queue: the ledger gives durable tasks to who wants some, see Stats"))
	}
	return v.steals(ctx), nil
}

func (v *volatile) steals(ctx context.Context) []Steals {
	e := v.engine
	rows := []Steals{{From: e.self, By: v.thieves()}}
	for _, p := range e.peers.List() {
		if p.Alive && p.Name != e.self {
			rows = append(rows, Steals{From: p.Name})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asked sync.WaitGroup
	for i := range rows[1:] {
		r := &rows[1+i]
		asked.Go(func() {
			var a rowAnswer
			raw, err := e.peers.Call(ctx, r.From, methodRow, pack(&rowRequest{queue: v.queue}))
			if err == nil {
				err = unpack(raw, &a)
			}
			r.By, r.Err = a.by, err
		})
	}
	asked.Wait()
	slices.SortFunc(rows, func(a, b Steals) int { return strings.Compare(a.From, b.From) })
	return rows
}

func (e *Engine) onRow(_ context.Context, _ string, _ uint64, req []byte) ([]byte, error) {
	var m rowRequest
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	var a rowAnswer
	if v := e.volatile(m.queue); v != nil {
		a.by = v.thieves()
	}
	return pack(&a), nil
}
