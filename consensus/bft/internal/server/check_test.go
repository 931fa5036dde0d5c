package server

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func newServer(t *testing.T, cluster string) *Server {
	c := bft.Charter{Name: cluster, Version: 1}
	for i := range 4 {
		name := fmt.Sprint("r", i)
		c.Replicas = append(c.Replicas, bft.Replica{Name: name, Addr: name + ".test:1", PeerAddr: name + ".test:2", Key: []byte(keyOf(name)[32:])})
	}
	for _, name := range []string{"alice", "bob"} {
		c.Members = append(c.Members, bft.Member{Name: name, Key: []byte(keyOf(name)[32:])})
	}
	s, err := New(Config{Charter: c, Key: keyOf("r0")})
	require.NoError(t, err)
	return s
}

func batch(member string, number uint64, size int) []byte {
	return SignCommands("test", keyOf(member), number, command.Cmd{Op: command.OpKeepAlive, Body: make([]byte, size)})
}

func apply(t *testing.T, s *Server, txs ...[]byte) {
	_, err := s.Apply(s.Height()+1, txs)
	require.NoError(t, err)
}

func TestACachedSignatureDoesNotVouchForADamagedCopy(t *testing.T) {
	warm, cold := newServer(t, "test"), newServer(t, "test")
	genuine := batch("alice", 1, 0)
	damaged := slices.Clone(genuine)
	damaged[40] ^= 1
	require.NoError(t, warm.Check(genuine))
	require.ErrorIs(t, warm.Check(damaged), ErrSignature)
	apply(t, warm, damaged)
	apply(t, cold, damaged)
	require.Equal(t, cold.Checkpoint(), warm.Checkpoint())
	require.NoError(t, cold.Check(genuine), "the damaged copy has used up the number")
}

func TestASignatureIsVerifiedOnce(t *testing.T) {
	s, tx := newServer(t, "test"), batch("alice", 1, 0)
	require.NoError(t, s.Check(tx))
	s.cluster = "other" // a second verification would fail
	require.NoError(t, s.Check(tx))
	apply(t, s, tx)
	require.ErrorIs(t, s.Check(tx), app.ErrReplayed)
}

func TestCheckSaysWhyItRefuses(t *testing.T) {
	s := newServer(t, "test")
	vote := func(signer string, step uint64) []byte {
		return wire.Sign(wire.KindVote, "test", keyOf(signer), wire.Number(step))
	}
	apply(t, s, vote("r0", 0), vote("r1", 0))
	require.ErrorIs(t, s.Check(nil), wire.ErrMalformed)
	require.ErrorIs(t, s.Check(batch("alice", 1, MaxTx)), wire.ErrMalformed)
	require.ErrorIs(t, s.Check(batch("mallory", 1, 0)), app.ErrStranger)
	require.ErrorIs(t, s.Check(batch("r0", 1, 0)), app.ErrStranger)
	require.ErrorIs(t, s.Check(vote("alice", 1)), app.ErrStranger)
	require.ErrorIs(t, s.Check(vote("r2", 0)), app.ErrReplayed)
	require.ErrorIs(t, s.Check(vote("r2", 3)), app.ErrEarly)
	require.ErrorIs(t, s.Check(SignCommands("other", keyOf("alice"), 1, command.Cmd{})), ErrSignature)
	for step := uint64(1); step < 3*maxPendingVotes; step++ {
		require.NoError(t, s.Check(vote("r2", step)), "votes that came too late count as pending")
		apply(t, s, vote("r0", step), vote("r1", step))
	}
	_, err := s.Apply(s.Height(), nil)
	require.Error(t, err)
}

func TestOneMemberCannotFillTheEnginesPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "test")
		const size = 500 << 10
		for i := range uint64(maxPendingBytes / size) {
			require.NoError(t, s.Check(batch("alice", 1+i, size)))
		}
		require.ErrorIs(t, s.Check(batch("alice", 20, size)), ErrBusy)
		require.NoError(t, s.Check(batch("alice", 1, size)), "one that is pending already")
		require.NoError(t, s.Check(batch("bob", 1, size)))
		apply(t, s, batch("alice", 1, size))
		require.NoError(t, s.Check(batch("alice", 20, size)))
		require.ErrorIs(t, s.Check(batch("alice", 21, size)), ErrBusy)
		time.Sleep(pendingFor)
		require.NoError(t, s.Check(batch("alice", 21, size)), "the engine has dropped the others")
	})
}

func TestAFalseCheckpointLeavesTheStateAsItWas(t *testing.T) {
	s := newServer(t, "test")
	apply(t, s, batch("alice", 1, 0))
	genuine, foreign := s.Checkpoint(), newServer(t, "other").Checkpoint()
	forged := Forge(genuine)
	require.ErrorContains(t, s.Restore(forged, sha256.Sum256(genuine)), "checksum mismatch")
	require.ErrorAs(t, s.Restore(foreign, sha256.Sum256(foreign)), new(*CheckpointError))
	require.Equal(t, genuine, s.Checkpoint())
	require.NoError(t, s.Restore(forged, sha256.Sum256(forged)), "only the checksum tells a forgery")
	require.EqualValues(t, 1, s.Height())
}
