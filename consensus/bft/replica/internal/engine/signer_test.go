package engine

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// fixedCharter returns the same charter every time, and its first replica's key.
func fixedCharter() (bft.Charter, ed25519.PrivateKey) {
	key := func(i int) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, 32)) }
	c := bft.Charter{Name: "fixed", Version: 1, Members: []bft.Member{{Name: "alice", Key: key(9).Public().(ed25519.PublicKey)}}}
	for i := 1; i <= 4; i++ {
		c.Replicas = append(c.Replicas, bft.Replica{Name: fmt.Sprint("r", i), Key: key(i).Public().(ed25519.PublicKey),
			Addr: fmt.Sprint("127.0.0.1:", i), PeerAddr: fmt.Sprint("127.0.0.1:", 10+i)})
	}
	return c, key(1)
}

func newVote(key ed25519.PrivateKey, height int64, round int32, kind cmtproto.SignedMsgType, block byte) *cmtproto.Vote {
	hash := bytes.Repeat([]byte{block}, 32)
	return &cmtproto.Vote{Type: kind, Height: height, Round: round, Timestamp: time.Now().UTC(), ValidatorAddress: cmted.PubKey(key[32:]).Address(),
		BlockID: cmtproto.BlockID{Hash: hash, PartSetHeader: cmtproto.PartSetHeader{Total: 1, Hash: hash}}}
}

func openSigner(t *testing.T, path string) *signer {
	charter, key := fixedCharter()
	dir, err := datadir.Open(path, charter, charter.Replicas[0].Key, isEmpty(path))
	require.NoError(t, err)
	state, err := genesis(charter, nil)
	require.NoError(t, err)
	return &signer{key: key, dir: dir, fail: func(err error) { t.Error(err) }, voted: func(*cmtproto.Vote) {},
		round: &cstypes.RoundState{Height: 5, Votes: cstypes.NewHeightVoteSet("c", 5, state.Validators)}, ready: func(int64) bool { return true }}
}

func TestASignerNeverContradictsItselfAcrossRestarts(t *testing.T) {
	path := t.TempDir()
	s := openSigner(t, path)
	first := newVote(s.key, 5, 1, cmtproto.PrecommitType, 1)
	require.NoError(t, s.SignVote("c", first))
	require.NoError(t, s.dir.Close())

	s = openSigner(t, path)
	defer func() { require.NoError(t, s.dir.Close()) }()
	for _, v := range []*cmtproto.Vote{
		newVote(s.key, 5, 1, cmtproto.PrecommitType, 2),
		newVote(s.key, 5, 1, cmtproto.PrevoteType, 1),
		newVote(s.key, 5, 0, cmtproto.PrecommitType, 1),
		newVote(s.key, 4, 9, cmtproto.PrecommitType, 1),
	} {
		assert.ErrorIs(t, s.SignVote("c", v), errConflict)
	}
	assert.ErrorIs(t, s.SignProposal("c", &cmtproto.Proposal{Height: 5, Round: 1}), errConflict)
	again := newVote(s.key, 5, 1, cmtproto.PrecommitType, 1)
	require.NoError(t, s.SignVote("c", again))
	assert.Equal(t, first.Signature, again.Signature)
	assert.True(t, ed25519.Verify(ed25519.PublicKey(s.key[32:]), types.VoteSignBytes("c", again), again.Signature))
}

func TestTheLogIsSearchedAcrossFilesRepairedAndPruned(t *testing.T) {
	s := openSigner(t, t.TempDir())
	defer func() { require.NoError(t, s.dir.Close()) }()
	require.NoError(t, prepareWAL(s.dir, 4, slog.New(slog.DiscardHandler)))
	head := walPath(s.dir)
	mark, err := os.ReadFile(head)
	require.NoError(t, err)
	for suffix, data := range map[string][]byte{".998": nil, ".999": mark, ".1000": nil, "": mark[:len(mark)-1]} {
		require.NoError(t, os.WriteFile(head+suffix, data, 0o600))
	}
	require.NoError(t, pruneWAL(s.dir))
	full, err := fullWALFiles(s.dir)
	require.NoError(t, err)
	assert.Equal(t, []string{head + ".999", head + ".1000"}, full)
	for height, want := range map[int64]bool{3: false, 4: true, 5: false} {
		found, err := findMark(s.dir, height, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		assert.Equal(t, want, found, height)
	}
	torn, err := os.ReadFile(head)
	require.NoError(t, err)
	assert.Empty(t, torn)
}

func signedPair(chain string, key ed25519.PrivateKey, a, b *cmtproto.Vote) []byte {
	for _, v := range []*cmtproto.Vote{a, b} {
		v.Signature = ed25519.Sign(key, types.VoteSignBytes(chain, v))
	}
	pair, _ := (&cmtproto.DuplicateVoteEvidence{VoteA: a, VoteB: b}).Marshal()
	return pair
}

func TestHonestVotesProveNothing(t *testing.T) {
	charter, key := fixedCharter()
	_, stranger := newKey()
	id := chainID(charter)
	vote := func(height int64, round int32, block byte) *cmtproto.Vote {
		return newVote(key, height, round, cmtproto.PrevoteType, block)
	}
	proof, err := VerifyProof(charter, signedPair(id, key, vote(5, 1, 1), vote(5, 1, 2)))
	require.NoError(t, err)
	assert.Equal(t, "r1", proof.Name)
	for name, pair := range map[string][]byte{
		"one block":       signedPair(id, key, vote(5, 1, 1), vote(5, 1, 1)),
		"two rounds":      signedPair(id, key, vote(5, 1, 1), vote(5, 2, 2)),
		"two heights":     signedPair(id, key, vote(5, 1, 1), vote(6, 1, 2)),
		"two steps":       signedPair(id, key, vote(5, 1, 1), newVote(key, 5, 1, cmtproto.PrecommitType, 2)),
		"another cluster": signedPair("other", key, vote(5, 1, 1), vote(5, 1, 2)),
		"another key":     signedPair(id, stranger, vote(5, 1, 1), vote(5, 1, 2)),
		"nothing":         nil,
	} {
		_, err := VerifyProof(charter, pair)
		assert.ErrorIs(t, err, ErrProof, name)
	}
}

// FuzzDecoders feeds the decoders that run outside a link's recovery from panics.
func FuzzDecoders(f *testing.F) {
	charter, key := fixedCharter()
	id := chainID(charter)
	state, err := genesis(charter, make([]byte, 32))
	require.NoError(f, err)
	state.LastBlockHeight, state.LastValidators = 1, state.Validators
	commit, err := (&cmtproto.Commit{Height: 1, BlockID: newVote(key, 1, 0, 0, 1).BlockID,
		Signatures: []cmtproto.CommitSig{{BlockIdFlag: 1}, {BlockIdFlag: 1}, {BlockIdFlag: 1}, {BlockIdFlag: 1}}}).Marshal()
	require.NoError(f, err)
	f.Add(signedPair(id, key, newVote(key, 1, 0, cmtproto.PrevoteType, 1), newVote(key, 1, 0, cmtproto.PrevoteType, 2)), commit)
	f.Add(state.Bytes(), commit)
	f.Add(datadir.Checkpoint{Height: 1, Header: []byte("h")}.Append(nil), appendField(nil, commit))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if proof, err := VerifyProof(charter, a); err == nil {
			assert.Equal(t, "r1", proof.Name)
		}
		if cp, rest, ok := datadir.CutCheckpoint(a); ok {
			assert.Equal(t, a, append(cp.Append(nil), rest...))
		}
		if field, rest, ok := cutField(b); ok {
			assert.Equal(t, b, append(appendField(nil, field), rest...))
		}
		_, _, err := decodeCheckpoint(datadir.Checkpoint{Height: 1, Header: a, Commit: b}, id)
		assert.Error(t, err, "nobody signed a commit")
	})
}
