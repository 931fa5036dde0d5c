package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABorrowedTaskThatAShutdownInterruptsRunsAfterItsDeadline(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.drain = time.Second
		id := s.lent(chore{"slow", 5 * time.Second}, ExpireAfter(time.Second))
		pass(time.Second)
		require.NoError(s, s.nodes[1].Drain(s.Context()))
		require.Equal(s, "done", s.result(id).State)
	})
}

func TestMiddlewareSeesThePriorityAndFairKeyOfABorrowedTask(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.stuck(time.Millisecond, 200*time.Millisecond, chore{}, Priority(5), FairKey("acme"))
		q, seen := s.open(1), make(chan TaskInfo, 1)
		record := func(Run) Run { return func(_ context.Context, i TaskInfo) error { seen <- i; return nil } }
		s.world.work.Go(func() {
			_ = q.Handle(context.Background(), func(context.Context, *Task[chore]) error { return nil }, Workers{N: 1, Use: []Middleware{record}})
		})
		pass(10 * time.Millisecond)
		s.nodes[1].peer.probe(s.nodes[0].peer)
		pass(40 * time.Millisecond)
		require.Len(s, seen, 1)
		info := <-seen
		require.True(s, info.task.(*Task[chore]).Stolen)
		require.Equal(s, 5, info.Priority)
		require.Equal(s, "acme", info.FairKey)
	})
}

func TestATaskInABatchHasTheDeadlineOfTheBatch(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		seen := make(chan context.Context, 2)
		q, stop := serveBatches(t, nodes[0], Config{Mode: mode, Timeout: time.Second}, Batch{}, Workers{}, func(ctx context.Context, all []*BatchTask[load]) error {
			<-all[0].Context().Done()
			seen <- ctx
			seen <- all[0].Context()
			return nil
		})
		defer stop()
		submitAll(t, q, 1)
		batch, task := <-seen, <-seen
		want, _ := batch.Deadline()
		got, _ := task.Deadline()
		require.Equal(t, want, got)
		require.ErrorIs(t, task.Err(), context.DeadlineExceeded)
		require.ErrorIs(t, context.Cause(task), ErrTimeout)
	})
}
