package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// The task table does not list a worker that waits for its pool; see workqueue/pool_nodes.go.

const (
	poolLookups    = 16              // queues that are asked about at once
	poolLookupTime = 2 * time.Second // for all queues of a listing
)

// countPoolNodes corrects the Workers of the queues that have ready tasks and seem to have no worker.
func (in *Inspector) countPoolNodes(ctx context.Context, all []Queue) {
	ctx, cancel := context.WithTimeout(ctx, poolLookupTime)
	defer cancel()
	var lookups sync.WaitGroup
	defer lookups.Wait()
	running := make(chan struct{}, poolLookups)
	for i := range all {
		if q := &all[i]; q.seemsUnattended() && ctx.Err() == nil {
			running <- struct{}{}
			lookups.Go(func() {
				q.Workers = len(hidden.Of(in.engine).PoolNodes(ctx, q.Name))
				<-running
			})
		}
	}
}

func (q *Queue) seemsUnattended() bool { return q.Workers == 0 && q.Ready > 0 }

// taskReader returns taskOf for one queue, except that a task which waits for a pool has the reason
// WaitBusy. It asks the members at most once.
func (in *Inspector) taskReader(ctx context.Context, queue string) func(*command.TaskInfo) Task {
	pooled := sync.OnceValue(func() bool { return len(hidden.Of(in.engine).PoolNodes(ctx, queue)) > 0 })
	return func(m *command.TaskInfo) Task {
		if w := &m.Details.Wait; w.Reason == command.WaitNoWorker && pooled() {
			w.Reason = command.WaitBusy
		}
		return taskOf(queue, m)
	}
}
