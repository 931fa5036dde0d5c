package workqueue

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/clatter-go/clatter/consensus"
)

// Steals is a row of the matrix of who took tasks from whom.
type Steals struct {
	From string     // the node that the tasks were submitted on, or durable, that had claimed them
	By   []NodeLoad // who took some, by name
	Err  error      // not nil: From has not answered, and By is unknown
}

// Steals asks all living nodes who has taken how many tasks of the queue from them, and
// returns a row for each, by name. It waits for 2 s at most: the rows of nodes that have not
// answered then, or when ctx ends, say so. Of a durable queue those are counted that went from
// one node to another, and not those that the ledger gave: see Stats. Errors: [consensus.ErrClosed].
func (q *Queue[T]) Steals(ctx context.Context) ([]Steals, error) {
	if q.engine.env.ctx.Err() != nil {
		return nil, q.failed("steals of", consensus.ErrClosed)
	}
	return q.engine.Steals(ctx, q.name), nil
}

// Steals is [Queue.Steals] for tools: the queue need not be open on this node, and is not opened.
func (e *Engine) Steals(ctx context.Context, queue string) []Steals {
	rows := []Steals{{From: e.env.self, By: e.takers(queue)}}
	for _, p := range e.env.peers.List() {
		if p.Alive && p.Name != e.env.self {
			rows = append(rows, Steals{From: p.Name})
		}
	}
	var asked sync.WaitGroup
	for i := range rows[1:] {
		r := &rows[1+i]
		asked.Go(func() {
			var a rowAnswer
			err := callPeer(ctx, e.env.peers, askTimeout, r.From, methodRow, &rowRequest{queue: queue}, &a)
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
	return pack(&rowAnswer{by: e.takers(m.queue)}), nil
}
