package archive_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// outliveTheVoter starts a cluster whose worker takes some locks, and then lets its only voter leave.
func (f *fleet) outliveTheVoter(locks map[string][]lock.Option) map[string]*lock.Hold {
	voter, cfg := f.single(), f.cfg
	cfg.NonVoter = true
	worker, holds := f.join(voter, cfg), map[string]*lock.Hold{}
	for name, opts := range locks {
		h, err := worker.Mutex(name).Lock(f.Context(), opts...)
		require.NoError(f, err)
		holds[name] = h
	}
	f.leave(voter)
	return holds
}

func TestALockDelayKeepsOnlyItsOwnNameTakenInTheNextCluster(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		holds := f.outliveTheVoter(map[string][]lock.Option{
			"plain": nil, "delayed": {lock.WithLockDelay(time.Minute)}, "long": {lock.WithTTL(2 * time.Minute), lock.WithLockDelay(time.Second)},
		})
		began, n := time.Now(), f.single()
		for _, want := range []struct {
			name  string
			after time.Duration
		}{{"plain", 11 * time.Second}, {"delayed", 71 * time.Second}, {"long", 133 * time.Second}} {
			_, err := n.Mutex(want.name).Lock(f.within(3 * time.Minute))
			require.NoError(f, err)
			require.False(f, holds[want.name].Valid(), "two nodes hold %s", want.name)
			require.WithinRange(f, time.Now(), began.Add(want.after), began.Add(want.after+3*time.Second), want.name)
		}
	})
}

func TestTheAgeOfABackupDoesNotEndALeaseButAnOperatorCan(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.outliveTheVoter(map[string][]lock.Option{"long": {lock.WithTTL(2 * time.Minute)}})
		f.crash(f.started...)
		time.Sleep(15 * time.Minute) // which the next cluster cannot tell from an offset of its clock
		long := f.single().Mutex("long")
		_, err := long.TryLock(f.Context())
		require.ErrorContains(f, err, "is in its lock delay")
		require.NoError(f, long.RevokeUnsafe(f.Context(), "its holder has stopped"))
		_, err = long.TryLock(f.Context())
		require.NoError(f, err)
	})
}

func TestALongLeaseKeepsOnlyItsOwnNameTakenInTheNextCluster(t *testing.T) {
	inBubble(t, func(f *fleet) {
		holds := f.outliveTheVoter(map[string][]lock.Option{"long": {lock.WithTTL(80 * time.Second)}})
		began, n := time.Now(), f.single()
		_, err := n.Mutex("other").TryLock(f.Context())
		require.NoError(f, err)
		require.Less(f, time.Since(began), 30*time.Second)
		_, err = n.Mutex("long").Lock(f.within(2 * time.Minute))
		require.NoError(f, err)
		require.False(f, holds["long"].Valid(), "two nodes hold the lock")
		require.WithinRange(f, time.Now(), began.Add(88*time.Second), began.Add(91*time.Second))
		require.NotContains(f, f.log.String(), "freed early")
	})
}
