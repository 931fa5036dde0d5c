package site_test

import (
	"cmp"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

const roundTrip = 20 * time.Millisecond

// smallWindow returns a site whose sessions have room for the answers of eight calls of swap.
func smallWindow(t *testing.T, f *sitetest.Federation, keys int) (remote *site.Remote, swap func(key int, patience time.Duration) error) {
	fra, nyc, remote := pair(f, sitetest.Everything)
	f.SetRoundTrip(fra.Cluster, nyc.Cluster, roundTrip)
	require.NoError(t, nyc.Node(0).Admin().SetLimit(t.Context(), node.LimitSessionAnswerBytes, 1<<20))
	for key := range keys {
		must(nyc.Node(0).KV("").Put(t.Context(), fmt.Sprint(key), make([]byte, 128<<10)))(t)
	}
	must(remote.Counter("n").Add(t.Context(), 1))(t) // opens the session

	return remote, func(key int, patience time.Duration) error {
		return errOf(remote.KV("").Swap(within(t, patience), fmt.Sprint(key), nil))
	}
}

func TestTheLargeAnswersOfOtherCallsDoNotCostAnAbandonedCallItsRetry(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		errs := make([]error, 40)
		remote, swap := smallWindow(t, f, len(errs))
		abandoned := errOf(remote.Counter("n").Add(within(t, roundTrip*3/4), 1))
		require.ErrorIs(t, abandoned, consensus.ErrUnknown)

		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = swap(i, time.Minute) })
		}
		wg.Wait()

		require.NoError(t, cmp.Or(errs...))
		require.EqualValues(t, 2, must(consensus.Retry[int64](t.Context(), abandoned))(t))
	})
}

func TestTheLargeAnswersOfAbandonedCallsGiveWayToOtherCalls(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		const abandoned = 8
		errs := make([]error, 40)
		_, swap := smallWindow(t, f, len(errs))
		for i := range abandoned {
			require.ErrorIs(t, swap(i, roundTrip*3/4), consensus.ErrUnknown)
		}

		var wg sync.WaitGroup
		for i := abandoned; i < len(errs); i++ {
			wg.Go(func() { errs[i] = swap(i, 5*time.Second) })
		}
		wg.Wait()
		require.NoError(t, cmp.Or(errs...))
	})
}
