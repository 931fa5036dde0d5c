package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSleepEndsWithTheTimeTheWakeOrTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began, wake := time.Now(), NewSignal()
		require.True(t, Sleep(ctx, 0))
		require.True(t, Sleep(ctx, time.Second))
		require.Equal(t, time.Second, time.Since(began))

		time.AfterFunc(time.Second, wake.Notify)
		require.True(t, SleepOr(ctx, time.Hour, wake))
		require.Equal(t, 2*time.Second, time.Since(began))

		require.False(t, Sleep(ctx, time.Hour))
		require.Equal(t, 3*time.Second, time.Since(began))
		for range 100 { // select chooses at random among the ready cases
			wake.Notify()
			require.False(t, SleepOr(ctx, 0, wake))
		}
	})
}

func TestAwaitReportsOnlyItsChannels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began, changed := time.Now(), NewSignal()
		changed.Notify()
		changed.Notify()
		require.True(t, Await(ctx, Forever, nil, changed))
		require.False(t, Await(ctx, time.Second, changed, nil), "two notifications count as one")
		require.Equal(t, time.Second, time.Since(began))
		require.False(t, Await(ctx, Forever, changed, nil))
		require.Equal(t, time.Hour, time.Since(began))
	})
}

func TestBackoffDoublesUpToMaxUntilReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Backoff{First: time.Second, Max: 5 * time.Second}
		for range 2 {
			for _, seconds := range []int{1, 2, 4, 5, 5} {
				began, want := time.Now(), time.Duration(seconds)*time.Second
				require.Equal(t, want, b.Peek())
				require.True(t, b.Sleep(t.Context()))
				require.Equal(t, want, time.Since(began))
			}
			b.Reset()
		}
	})
}
