package synclock_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/synclock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestLockersOnThreeNodesExcludeEachOther(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var inside, entries atomic.Int64
		var wg sync.WaitGroup
		for i := range 3 {
			var mu sync.Locker = synclock.New(c.Node(i).Mutex("m"), func(err error) { t.Error(err) })
			for range 2 {
				wg.Go(func() {
					for range 5 {
						mu.Lock()
						assert.EqualValues(t, 1, inside.Add(1))
						time.Sleep(10 * time.Millisecond)
						entries.Add(1)
						inside.Add(-1)
						mu.Unlock()
					}
				})
			}
		}
		wg.Wait()
		require.EqualValues(t, 30, entries.Load())
	})
}

func TestALostLeaseIsReportedAndStillExcludesLocalGoroutines(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		errs := make(chan error, 100)
		mu := synclock.New(c.Node(0).Mutex("m"), func(err error) { errs <- err })
		mu.Lock()
		first := mu.Hold()
		var entered atomic.Bool
		var wg sync.WaitGroup
		wg.Go(func() {
			mu.Lock()
			entered.Store(true)
		})

		c.Isolate(0)
		require.ErrorIs(t, <-errs, lock.ErrLost)
		c.Heal()
		time.Sleep(time.Minute)
		require.False(t, entered.Load())

		mu.Unlock()
		wg.Wait()
		require.Greater(t, mu.Hold().Token(), first.Token())
		mu.Unlock()
		require.Nil(t, mu.Hold())
	})
}

func TestLockAndUnlockSurviveAnOutage(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		mu := synclock.New(c.Node(0).Mutex("m"), func(error) {})
		mu.Lock()
		c.Isolate(0)
		began := time.Now()
		mu.Unlock()
		require.LessOrEqual(t, time.Since(began), time.Second)

		var wg sync.WaitGroup
		wg.Go(mu.Lock)
		time.Sleep(time.Minute)
		require.Nil(t, mu.Hold())
		c.Heal()
		wg.Wait()
		require.NoError(t, mu.Hold().Verify(t.Context()))
		mu.Unlock()
	})
}

func TestLockNeverReturnsWithoutTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		fails := func(name string, want error) {
			attempts := 0
			mu := synclock.New(n.Mutex(name), func(err error) {
				assert.ErrorIs(t, err, want)
				if attempts++; attempts%5 == 0 {
					runtime.Goexit()
				}
			})
			for range 2 { // an abandoned Lock does not block the next one
				var wg sync.WaitGroup
				wg.Go(func() {
					mu.Lock()
					t.Error("Lock returned")
				})
				wg.Wait()
			}
			require.Equal(t, 10, attempts)
		}
		fails("", consensus.ErrInvalid)
		require.NoError(t, n.Close())
		fails("m", consensus.ErrClosed)
	})
}

func TestASecondUnlockIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var errs []error
		mu := synclock.New(nodetest.Single(t).Mutex("m"), func(err error) { errs = append(errs, err) })
		mu.Lock()
		require.Empty(t, errs)
		mu.Unlock()
		mu.Unlock()
		synctest.Wait()
		require.Equal(t, []error{synclock.ErrNotLocked}, errs)
	})
}
