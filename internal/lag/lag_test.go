package lag

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type fakeLoad struct{ atomic.Int64 }

func (l *fakeLoad) SimulatedDelay() time.Duration { return time.Duration(l.Load()) }

func running(t *testing.T) (*Meter, *fakeLoad) {
	t.Helper()
	m, load := NewMeter(), new(fakeLoad)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(ctx, load) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
		require.Zero(t, m.Longest(), "a meter that has stopped is not overdue")
	})
	time.Sleep(5 * interval)
	return m, load
}

func TestALoadShowsBeforeItsFirstSampleEndsAndIsThenForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, load := running(t)
		require.Zero(t, m.Longest())
		synctest.Wait()
		load.Store(int64(time.Second))
		time.Sleep(interval + 250*time.Millisecond)
		require.Equal(t, 250*time.Millisecond, m.Longest())
		time.Sleep(10 * time.Second)
		require.Equal(t, time.Second, m.Longest())
		require.Equal(t, time.Second, m.Typical())
		require.Equal(t, time.Second, m.Current())

		load.Store(int64(normal - 1))
		time.Sleep(time.Second + 3*memory)
		require.Zero(t, m.Longest())
		require.Zero(t, m.Typical())
	})
}

func TestASinglePauseIsNotTypicalAndItsAllowanceIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, load := running(t)
		synctest.Wait()
		load.Store(int64(time.Minute))
		time.Sleep(time.Second)
		load.Store(0)
		time.Sleep(time.Minute)
		require.Equal(t, time.Minute, m.Longest())
		require.Zero(t, m.Typical())
		require.Zero(t, m.Current())
		require.Equal(t, 4*Max, Allowance(m.Longest(), 4))
	})
}

func TestTheRunQueueIsLongAfterSeveralSlowYieldsOrOneVerySlow(t *testing.T) {
	q := newRunQueue()
	for range slowYields {
		require.False(t, Queued())
		q.add(0)
		q.add(slowYield)
	}
	require.True(t, Queued())
	for range 8 {
		q.add(0)
	}
	require.False(t, Queued())
	q.add(verySlowYield)
	require.True(t, Queued())
	q.report(false)
	require.False(t, Queued())
}
