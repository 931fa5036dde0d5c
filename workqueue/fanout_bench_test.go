package workqueue

import (
	"context"
	"testing"
)

// BenchmarkDurableChain runs tasks that each submit the next one, in a cluster with room.
func BenchmarkDurableChain(b *testing.B) {
	var q *Queue[load]
	left, over := b.N, make(chan struct{})
	qs, stop := serve(b, fast(b, 1), Config{}, 1, func(string) Handler[load] {
		return func(ctx context.Context, _ *Task[load]) error {
			left--
			if left == 0 {
				close(over)
				return nil
			}
			_, err := q.Submit(ctx, load{})
			return err
		}
	})
	defer stop()
	q = qs[0]

	b.ReportAllocs()
	b.ResetTimer()
	if _, err := q.Submit(b.Context(), load{}); err != nil {
		b.Fatal(err)
	}
	<-over
}
