package membership

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wait"
)

// slowName is a source with one literal address, and one name whose lookup takes delay.
type slowName struct{ delay time.Duration }

func (s slowName) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	_, err := lookUp(ctx, question{name: "slow.test"}, func(ctx context.Context) (records, error) {
		wait.Sleep(ctx, s.delay)
		return records{}, ctx.Err()
	})
	if err != nil {
		return addrs("10.0.0.1:1"), err
	}
	return addrs("10.0.0.1:1", "10.0.0.2:1"), nil
}

func TestALateLookupServesTheFollowingRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Second
		s, began := &source{from: slowName{delay}}, time.Now()
		t.Cleanup(s.wait)
		got, err := s.ask(t.Context(), own)
		require.ErrorContains(t, err, "no name server has answered yet")
		require.Len(t, got, 1, "the slow name hides no other seed")
		require.Equal(t, askTimeout, time.Since(began))
		time.Sleep(delay)
		for range 20 {
			got, err = s.ask(t.Context(), own)
			require.NoError(t, err)
			require.Len(t, got, 2)
			require.GreaterOrEqual(t, time.Since(s.lookups.asked()), delay, "a late answer does not pass for a new one")
		}
		s.from = slowName{time.Hour}
		for began = time.Now(); err == nil; _, err = s.ask(t.Context(), own) {
			require.Less(t, time.Since(began), keepLookup, "an outage ends the late answer")
		}
	})
}

func TestATimelyLookupDoesNotHideALaterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &source{from: slowName{time.Second}}
		t.Cleanup(s.wait)
		_, err := s.ask(t.Context(), own)
		require.NoError(t, err)
		s.from = slowName{time.Hour}
		_, err = s.ask(t.Context(), own)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
