package engine

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cometbft/cometbft/consensus"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// prevotedByOthers shows the signer the other three replicas' prevotes for a block.
func prevotedByOthers(t *testing.T, s *signer, round int32, block byte) {
	charter, _ := fixedCharter()
	s.round.Votes.SetRound(round)
	for i := byte(2); i <= 4; i++ {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i}, 32))
		v := newVote(key, 5, round, cmtproto.PrevoteType, block)
		v.ValidatorIndex, _ = must(genesis(charter, nil)).Validators.GetByAddress(v.ValidatorAddress)
		v.Signature = ed25519.Sign(key, types.VoteSignBytes("c", v))
		require.True(t, must(s.round.Votes.AddVote(must(decodeVote(v)), "peer", false)))
	}
}

func TestALockHoldsWithoutTheLogUntilALaterRoundEndsIt(t *testing.T) {
	path := t.TempDir()
	s := openSigner(t, path)
	locked := newVote(s.key, 5, 1, cmtproto.PrecommitType, 1)
	require.NoError(t, s.SignVote("c", locked))
	require.NoError(t, s.dir.Close())
	s = openSigner(t, path)
	defer func() { require.NoError(t, s.dir.Close()) }()
	assert.Equal(t, locked.Signature, s.repeat("c", 5, s.dir.Record().Votes[3]).Signature)

	prevotedByOthers(t, s, 0, 2) // too early
	prevotedByOthers(t, s, 2, 1) // the same block
	require.NoError(t, s.SignProposal("c", &cmtproto.Proposal{Height: 5, Round: 3}))
	for _, v := range []*cmtproto.Vote{newVote(s.key, 5, 3, cmtproto.PrevoteType, 2), {Type: cmtproto.PrevoteType, Height: 5, Round: 4}} {
		assert.ErrorIs(t, s.SignVote("c", v), errLocked)
		assert.Empty(t, v.Signature)
		instead := s.dir.Record().Votes[3]
		assert.Equal(t, v.Round, instead.Round)
		assert.Equal(t, storeID(locked.BlockID), instead.Block)
	}
	prevotedByOthers(t, s, 4, 2)
	assert.NoError(t, s.SignVote("c", newVote(s.key, 5, 5, cmtproto.PrevoteType, 3)))
}

func TestAPrevoteStoresItsBlockUnlessALockNeedsTheStoredOne(t *testing.T) {
	s := openSigner(t, t.TempDir())
	defer func() { require.NoError(t, s.dir.Close()) }()
	storedAfter := func(round int32, kind cmtproto.SignedMsgType, block string) string {
		parts := types.NewPartSetFromData([]byte(block), types.BlockPartSizeBytes)
		s.round.ProposalBlockParts, s.round.LockedBlockParts = parts, parts
		v := newVote(s.key, 5, round, kind, block[0])
		v.BlockID.PartSetHeader.Hash = parts.Hash()
		require.NoError(t, s.SignVote("c", v))
		return string(s.dir.LockedBlock())
	}
	assert.Equal(t, "first", storedAfter(0, cmtproto.PrevoteType, "first"))
	assert.Equal(t, "first", storedAfter(0, cmtproto.PrecommitType, "first"))
	prevotedByOthers(t, s, 1, 2)
	assert.Equal(t, "first", storedAfter(2, cmtproto.PrevoteType, "second"))
	assert.Equal(t, "second", storedAfter(2, cmtproto.PrecommitType, "second"))
}

func TestWhatCannotBeEncodedIsNotRecorded(t *testing.T) {
	s := openSigner(t, t.TempDir())
	defer func() { require.NoError(t, s.dir.Close()) }()
	v := newVote(s.key, 5, 0, cmtproto.PrevoteType, 1)
	v.Timestamp = lastInstant.Add(1)
	assert.ErrorContains(t, s.SignVote("c", v), "encode")
	assert.Zero(t, s.dir.Record())

	v.BlockID = cmtproto.BlockID{}
	require.NoError(t, s.SignVote("c", v))
	assert.WithinDuration(t, time.Now(), v.Timestamp, time.Hour)
}

// toFirstFormat rewrites a directory as a build of format 1 would have left it.
func toFirstFormat(t *testing.T, dir string) {
	rewrite := func(name string, change func([]byte) []byte) {
		path := filepath.Join(dir, name)
		body := change(must(os.ReadFile(path)))
		require.NoError(t, os.WriteFile(path, binary.BigEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))), 0o600))
	}
	rewrite("signed", func(b []byte) []byte { return b[:58] })
	rewrite("identity", func(b []byte) []byte { return bytes.Replace(b[:len(b)-4], []byte(" 2\n"), []byte(" 1\n"), 1) })
}

func appendToWAL(t *testing.T, dir string, m consensus.WALMessage) {
	require.NoError(t, os.MkdirAll(filepath.Join(dir, walDir), 0o700))
	file := must(os.OpenFile(filepath.Join(dir, walDir, "wal"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	require.NoError(t, consensus.NewWALEncoder(file).Encode(&consensus.TimedWALMessage{Time: time.Now(), Msg: m}))
	require.NoError(t, file.Close())
}

func TestMigrationTakesTheLockFromTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		signed, logged int // votes for one block, from the first prevote on
		want           datadir.LockState
	}{
		"a prevote, and no log":     {1, 0, datadir.Unlocked},
		"a precommit":               {2, 2, datadir.Locked},
		"a crash before the log":    {2, 1, datadir.Locked},
		"a precommit, and no log":   {2, 0, datadir.LockUnknown},
		"a later round":             {3, 2, datadir.Locked},
		"a log cut before the lock": {3, 1, datadir.LockUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := t.TempDir()
			s := openSigner(t, path)
			appendToWAL(t, path, consensus.EndHeightMessage{Height: 4})
			for i := range c.signed {
				v := newVote(s.key, 5, int32(i/2), cmtproto.PrevoteType+cmtproto.SignedMsgType(i%2), 1)
				require.NoError(t, s.SignVote("c", v))
				if i < c.logged {
					info := &cmtcons.MsgInfo{Msg: *(&cmtcons.Vote{Vote: v}).Wrap().(*cmtcons.Message)}
					appendToWAL(t, path, must(consensus.WALFromProto(&cmtcons.WALMessage{Sum: &cmtcons.WALMessage_MsgInfo{MsgInfo: info}})))
				}
			}
			before := s.dir.Record()
			require.NoError(t, s.dir.Close())
			toFirstFormat(t, path)
			require.NoError(t, openSigner(t, path).dir.Close()) // interrupted
			assert.Contains(t, string(must(os.ReadFile(filepath.Join(path, "identity")))), "replica 2\n")

			s = openSigner(t, path)
			defer func() { require.NoError(t, s.dir.Close()) }()
			require.NoError(t, migrateRecord(s.dir, "c", ed25519.PublicKey(s.key[32:])))
			require.Equal(t, c.want, s.dir.Record().Lock.State)
			if c.want == datadir.Locked {
				assert.Equal(t, before, s.dir.Record())
			}
			assert.Equal(t, c.want == datadir.Unlocked, s.SignVote("c", newVote(s.key, 5, 2, cmtproto.PrevoteType, 2)) == nil)
			prevotedByOthers(t, s, 2, 2)
			assert.NoError(t, s.SignVote("c", newVote(s.key, 5, 3, cmtproto.PrevoteType, 2)))
		})
	}
}
