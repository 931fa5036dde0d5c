package service

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestUnknownNamesAreWatchedBrieflyAndInLimitedNumber(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		far := Open(nodetest.Single(t), Config{})
		c := Open(nodetest.Single(t), Config{Failover: slices.Values([]*Catalog{far})})
		watched := func() []string {
			synctest.Wait()
			c.mu.RLock()
			defer c.mu.RUnlock()
			return slices.Sorted(maps.Keys(c.tables))
		}
		for name, owner := range map[string]*Catalog{"here": c, "there": far} {
			_, err := owner.Register(t.Context(), Instance{Name: name, Addr: "a:1"})
			require.NoError(t, err)
			_, _, err = c.Pick(t.Context(), name)
			require.NoError(t, err)
		}
		for i := range maxUnknown + 50 {
			_, err := c.Lookup(t.Context(), fmt.Sprint("typo", i))
			require.NoError(t, err)
		}
		require.Len(t, watched(), maxUnknown+2)
		time.Sleep(2*unknownIdleAfter + time.Second)
		require.Equal(t, []string{"here", "there"}, watched())
	})
}
