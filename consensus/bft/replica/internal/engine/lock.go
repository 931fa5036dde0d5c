package engine

import (
	"time"

	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// A replica that precommits a block is locked on it: it prevotes that block
// until more than two thirds have prevoted something else in a later round.
// The signer enforces this from the signing record, whatever the log has lost.

// noteVote adds a vote to the record, and the lock that follows from it.
func noteVote(r *datadir.Record, v datadir.Vote) {
	copy(r.Votes[:], r.Votes[1:])
	r.Votes[len(r.Votes)-1] = v
	if v.Step == stepPrecommit && v.Block != (datadir.BlockID{}) {
		r.Lock = datadir.Lock{State: datadir.Locked, Round: v.Round, Block: v.Block}
	}
}

// lockAt returns the lock that remains in a round, given the prevotes up to it.
func lockAt(lock datadir.Lock, round int32, votes *cstypes.HeightVoteSet) datadir.Lock {
	for r := round; lock.State != datadir.Unlocked && r > lock.Round; r-- {
		id, ok := votes.Prevotes(r).TwoThirdsMajority()
		switch block := storeID(id.ToProto()); {
		case !ok:
		case lock.State != datadir.Locked && !id.IsZero():
			// Either this is the forgotten block, or the lock on that has ended.
			lock.State, lock.Block = datadir.Locked, block
		case id.IsZero() || block != lock.Block:
			return datadir.Lock{}
		}
	}
	return lock
}

func storeID(id cmtproto.BlockID) datadir.BlockID {
	stored := datadir.BlockID{Parts: id.PartSetHeader.Total}
	copy(stored.Hash[:], id.Hash)
	copy(stored.PartsHash[:], id.PartSetHeader.Hash)
	return stored
}

func loadID(id datadir.BlockID) types.BlockID {
	if id == (datadir.BlockID{}) {
		return types.BlockID{}
	}
	return types.BlockID{Hash: id.Hash[:], PartSetHeader: types.PartSetHeader{Total: id.Parts, Hash: id.PartsHash[:]}}
}

func storeVote(v *cmtproto.Vote) datadir.Vote {
	return datadir.Vote{Round: v.Round, Step: voteStep(v.Type), Seconds: v.Timestamp.Unix(), Nanos: int32(v.Timestamp.Nanosecond()), Block: storeID(v.BlockID)}
}

// loadVote returns the fields that a signature covers.
func loadVote(height int64, v datadir.Vote) *types.Vote {
	vote := &types.Vote{
		Type:      cmtproto.PrevoteType,
		Height:    height,
		Round:     v.Round,
		BlockID:   loadID(v.Block),
		Timestamp: time.Unix(v.Seconds, int64(v.Nanos)).UTC(),
	}
	if v.Step == stepPrecommit {
		vote.Type = cmtproto.PrecommitType
	}
	return vote
}

// blockBytes returns nil if a part is missing.
func blockBytes(parts *types.PartSet) (block []byte) {
	if parts.IsComplete() {
		for _, part := range allParts(parts) {
			block = append(block, part.Bytes...)
		}
	}
	return block
}
