package archive_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAnOrderlyStopLosesNothingWhenOnlyTheLeaderLacksTheStore(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Interval = time.Hour
		nodes := f.launchMounted(3)
		nodes[0].mount.broken.Store(true)
		f.put(nodes[1].Node, "last")
		f.leave(plain(nodes)...)
		require.Equal(f, "last", f.get(f.single()))
		require.Contains(f, f.log.String(), "nothing is lost")
	})
}

func TestAReplicaThatLeavesOneVoterBehindSavesItsState(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Interval = time.Hour
		nodes := f.launchMounted(3)
		nodes[0].mount.broken.Store(true)
		f.leave(nodes[1].Node)
		require.Zero(f, nodes[1].mount.saves.Load(), "two voters remain")
		f.put(nodes[0].Node, "last")
		f.leave(nodes[2].Node)
		require.ErrorIs(f, nodes[0].Leave(f.within(2*time.Second)), errStale)
		require.Equal(f, "last", f.get(f.single()))
		require.Contains(f, f.log.String(), "the final backup failed")
	})
}

func TestAnOrderlyStopWithAHealthyStoreSavesOneBackup(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Interval = time.Hour
		nodes := f.launchMounted(3)
		f.put(nodes[0].Node, "last")
		before := len(f.store.backups())
		f.leave(plain(nodes)...)
		require.Len(f, f.store.backups(), before+1)
	})
}

func TestAnOrderlyStopEndsWhenNoVoterHasTheStore(t *testing.T) {
	inBubble(t, func(f *fleet) {
		nodes := f.launchMounted(3)
		errs := make([]error, len(nodes))
		var wg sync.WaitGroup
		for _, n := range nodes {
			n.mount.broken.Store(true)
		}
		for i, n := range nodes {
			wg.Go(func() { errs[i] = n.Leave(f.within(15 * time.Second)) })
		}
		wg.Wait()
		require.ErrorIs(f, errors.Join(errs...), errStale)
		require.NotContains(f, errors.Join(errs...).Error(), "hand over")
	})
}
