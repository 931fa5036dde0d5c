package transport

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCallAtReachesNamesakesAndLeavesConnectionsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, b, _ := memPair(t)
		b.Answer("ping", func(_ context.Context, _ Peer, _ []byte) ([]byte, error) { return nil, nil })
		_, err := a.Call(within(t, time.Second), "b", "ping", nil)
		require.NoError(t, err)
		link := a.current("b", ctl)

		for i, name := range []string{"a", "b", "c"} {
			other := mem(t, network, name, 2, fmt.Sprintf("10.0.1.%d:7000", i+1), &pages{})
			_, _, err := a.CallAt(t.Context(), other.Self().Addr, nil)
			require.Error(t, err, "there is no handler yet")

			other.AnswerAt(func(from Identity, req []byte) []byte { return append([]byte(from.Name+" asks "), req...) })
			who, answer, err := a.CallAt(t.Context(), other.Self().Addr, []byte("this"))
			require.NoError(t, err, name)
			require.Equal(t, name, who.Name)
			require.Equal(t, "a asks this", string(answer))

			_, _, err = a.CallAt(t.Context(), other.Self().Addr, bytes.Repeat([]byte("x"), maxOnce+1))
			require.Error(t, err)
		}
		require.Same(t, link, a.current("b", ctl))
		require.NoError(t, a.Namesake())
	})
}
