package bft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

func TestALargeBatchIsRepeatedByteForByte(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		var copies [][]byte
		r.setCensor(func(tx []byte) bool {
			if len(tx) < 10_000 {
				return false
			}
			copies = append(copies, tx)
			return len(copies) <= 2*len(r.replicas)
		})
		_, err := r.dial("alice").KV("alice/").Put(r.ctx, "k", make([]byte, 10_000))
		require.NoError(t, err)
		r.setCensor(nil)
		require.Equal(t, 1, len(slices.CompactFunc(copies, slices.Equal)))
	})
}

func TestALargeBatchWhoseLetterIsLostIsAnsweredWithoutOtherTraffic(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice, next := r.dial("alice"), charterOf(4)
		next.Version++
		for i := range 20 {
			next.Members = append(next.Members, bft.Member{Name: replicaOf(10 + i).Name, Key: replicaOf(10 + i).Key})
		}
		for _, replica := range r.replicas {
			replica.Lie(server.Faults{Withhold: true})
			time.AfterFunc(10*blockTime, func() { replica.Lie(server.Faults{}) })
		}
		require.NoError(t, alice.Amend(r.within(10*time.Second), next, approvals(r.charter, next, 3)...))
	})
}

func TestAnIdleSessionCausesOnlyTheBlocksOfItsRenewals(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		_, err := r.dial("alice").Session(r.ctx, 10*time.Second)
		require.NoError(t, err)
		time.Sleep(3 * time.Second)
		before := r.replicas[0].Status()
		time.Sleep(12 * time.Second)
		after := r.replicas[0].Status()
		require.EqualValues(t, 6, after.Height-before.Height)
		require.InDelta(t, float64(12*time.Second/wire.Step), float64(after.Step-before.Step), 1)
	})
}
