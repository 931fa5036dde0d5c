package main

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// load runs rounds of calls until it is stopped or a call fails. Each round adds 1 to the counter
// "rounds" under a lock, and runs one task.
type load struct {
	stopping, done chan struct{}
	rounds         int64
	err            error
}

func startLoad(n *node.Node) *load {
	l := &load{stopping: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for {
			if l.err = round(n); l.err != nil {
				return
			}
			l.rounds++
			select {
			case <-l.stopping:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	return l
}

// stop returns the number of completed rounds, and the error of the call that failed.
func (l *load) stop() (int64, error) {
	close(l.stopping)
	<-l.done
	return l.rounds, l.err
}

func round(n *node.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := n.Mutex("rounds").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		if err := n.Fence().Admit(ctx, "rounds", h.Token()); err != nil {
			return err
		}
		_, err := n.Counter("rounds").Add(ctx, 1)
		return err
	})
	if err != nil {
		return err
	}
	q, err := workqueue.Open[string](n, "of-"+n.Name(), workqueue.Config{})
	if err != nil {
		return err
	}
	id, err := q.Submit(ctx, "payload")
	if err != nil {
		return err
	}
	task, err := q.Reserve(ctx, patience)
	if err != nil {
		return err
	}
	if task.ID != id {
		return fmt.Errorf("submitted task %s but reserved %s", id, task.ID)
	}
	return task.Ack(ctx)
}
