package executor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/queuetype"
)

func TestATimedContextEndsWhetherOrNotItIsAwaited(t *testing.T) {
	for _, awaited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := New(testEnv(t), "jobs", Options{Lease: time.Minute})
			defer x.Close()
			parent, drain := context.WithCancelCause(context.WithValue(t.Context(), leashKey{}, "value"))
			defer drain(nil)
			start := func(timeout time.Duration) *Timed {
				ctx := new(Timed)
				ctx.Start(parent, x, &Job{Owner: theirs}, timeout)
				if awaited {
					ctx.Done()
				}
				deadline, _ := ctx.Deadline()
				require.Equal(t, timeout, time.Until(deadline))
				require.NoError(t, ctx.Err())
				return ctx
			}

			brief := start(time.Second)
			brief.Stop()
			late := start(3 * time.Second) // with the alarm of brief
			time.Sleep(2 * time.Second)
			require.NoError(t, late.Err())
			time.Sleep(2 * time.Second)
			require.ErrorIs(t, late.Err(), context.DeadlineExceeded)
			late.Stop()
			require.ErrorIs(t, context.Cause(late), queuetype.ErrTimeout)
			require.ErrorIs(t, context.Cause(brief), context.Canceled)
			require.Equal(t, "value", brief.Value(leashKey{}))
			<-brief.Done()

			drained := start(time.Second)
			drain(queuetype.ErrDraining)
			require.ErrorIs(t, context.Cause(drained), queuetype.ErrDraining)
			time.Sleep(2 * time.Second)
			require.ErrorIs(t, context.Cause(drained), queuetype.ErrDraining, "the first cause stays")
			drained.Stop()
		})
	}
}
