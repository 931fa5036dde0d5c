package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheRetryOfAResumeReturnsTheSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s, err := c.Node(0).Session(t.Context(), 15*time.Second)
		require.NoError(t, err)
		c.Isolate(0)
		defer c.Heal()
		time.Sleep(3 * time.Second)

		first, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err = c.Node(1).Resume(first, s.ID(), s.Secret())
		require.ErrorIs(t, err, consensus.ErrUnknown)

		second, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = consensus.Retry[*session.Session](second, err)
		require.ErrorIs(t, err, consensus.ErrUnknown)

		resumed, err := consensus.Retry[*session.Session](t.Context(), err)
		require.NoError(t, err)
		require.Equal(t, s.ID(), resumed.ID())
		require.True(t, resumed.Valid())
	})
}

func TestAGuardPrintsNothingOfItsSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		s, err := n.Session(t.Context(), 15*time.Second)
		require.NoError(t, err)
		h, err := n.Mutex("m").Lock(t.Context(), lock.WithSession(s))
		require.NoError(t, err)

		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
			require.Equal(t, fmt.Sprintf(`guard of "m" with token %d`, h.Token()), fmt.Sprintf(verb, h.Guard()))
		}
	})
}
