package saga

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// InterceptWrites passes every write of s through around. Call it before s is used.
func InterceptWrites[T any](s *Saga[T], around func(ctx context.Context, write func(context.Context) error) error) {
	txn := s.store.txn
	s.store.txn = func(ctx context.Context, fn func(*kv.Tx) error, opts ...kv.TxnOption) (rev kv.Rev, err error) {
		err = around(ctx, func(ctx context.Context) (err error) {
			rev, err = txn(ctx, fn, opts...)
			return err
		})
		return rev, err
	}
}

var CallKey = callKey

// SetClockAhead makes the leader's clock seem to be behind that of s. Call it before s is used.
func SetClockAhead[T any](s *Saga[T], by time.Duration) {
	s.clock.leaderTime = func(ctx context.Context) (time.Time, error) {
		now, err := s.store.leaderTime(ctx)
		return now.Add(-by), err
	}
}

// ProbeMemory makes the check of the intake.
func ProbeMemory[T any](ctx context.Context, s *Saga[T]) error { return s.store.probeMemory(ctx) }
