package bft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
)

func TestAHoldIsCertifiedAlthoughReplicasLie(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.lie(server.Faults{FalseAnswers: true, EarlyVotes: true})
		alice := r.dial("alice")
		h, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		cert, err := alice.Certify(r.ctx, h)
		require.NoError(t, err)
		g, err := r.charter.Verify(cert)
		require.NoError(t, err)
		require.EqualValues(t, 1, g.Token)
		_, err = alice.KV("alice/").Put(r.ctx, "k", []byte("v"))
		require.NoError(t, err)
		require.Len(t, alice.Suspects(), r.charter.Faults())
	})
}
