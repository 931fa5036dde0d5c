package engine

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/cometbft/cometbft/consensus"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// migrateRecord completes a signing record of format 1 with the votes and the
// lock in the write-ahead log. If the log ends too early, the lock is unknown.
func migrateRecord(dir *datadir.Dir, chainID string, key ed25519.PublicKey) error {
	r := dir.Record()
	if r.Lock.State != datadir.LockInLog {
		return nil
	}

	logged, err := readHeight(dir, r.Height)
	if err != nil {
		return err
	}
	if time.Unix(r.Seconds, 0).UTC().Year() > 9999 { // it could not be encoded, so it was never sent
		r.Seconds = time.Now().Unix()
	}

	r.Lock = datadir.Lock{}
	var newest datadir.Record
	complete := r.Round == 0 // every precommit of an earlier round is known
	note := func(v datadir.Vote) {
		if at := (datadir.Record{Height: r.Height, Round: v.Round, Step: v.Step}); compareRecords(at, newest) > 0 {
			newest = at
			noteVote(&r, v)
		}
	}

	for _, v := range logged.votes {
		if v.Verify(chainID, cmted.PubKey(key)) == nil {
			step := voteStep(v.Type)
			note(storeVote(v.ToProto()))
			complete = complete || v.Round == r.Round || (v.Round == r.Round-1 && step == stepPrecommit)
		}
	}

	// The last vote may not have reached the log. Its digest tells which block it was for.
	for _, id := range append(logged.ids, types.BlockID{}) {
		v := datadir.Vote{Round: r.Round, Step: r.Step, Seconds: r.Seconds, Nanos: r.Nanos, Block: storeID(id.ToProto())}
		vote := loadVote(r.Height, v).ToProto()
		vote.Timestamp = time.Time{}
		if sha256.Sum256(types.VoteSignBytes(chainID, vote)) == r.Digest {
			note(v)
		}
	}

	justLocked := r.Lock.State == datadir.Locked && r.Lock.Round == r.Round
	if !justLocked && (!complete || (r.Step >= stepPrecommit && compareRecords(newest, r) != 0)) {
		r.Lock = datadir.Lock{State: datadir.LockUnknown, Round: r.Round}
		if r.Step < stepPrecommit {
			r.Lock.Round--
		}
	}

	parts := types.NewPartSetFromHeader(loadID(r.Lock.Block).PartSetHeader)
	for _, part := range logged.parts {
		_, _ = parts.AddPart(part) // it refuses those of other blocks
	}
	return dir.SetRecordAndBlock(r, blockBytes(parts))
}

// loggedHeight is what the write-ahead log has about one height.
type loggedHeight struct {
	votes []*types.Vote // that the replica cast, in order
	ids   []types.BlockID
	parts []*types.Part
}

// readHeight reads from the end of the height before to the first damaged record.
func readHeight(dir *datadir.Dir, height int64) (logged loggedHeight, err error) {
	full, err := fullWALFiles(dir)
	if err != nil {
		return logged, err
	}
	began := false
	for _, path := range append(full, walPath(dir)) {
		file, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return logged, err
		}
		intact := scanWAL(file, func(m consensus.WALMessage) {
			if began {
				logged.add(m, height)
			}
			began = began || endsHeight(m, height-1)
		})
		if began && intact < len(file) {
			break
		}
	}
	return logged, nil
}

func (l *loggedHeight) add(record consensus.WALMessage, height int64) {
	pb, err := consensus.WALToProto(record)
	if err != nil || pb.GetMsgInfo() == nil {
		return
	}
	info := pb.GetMsgInfo()
	if vote, err := decodeVote(info.Msg.GetVote().GetVote()); err == nil && vote.Height == height {
		l.ids = append(l.ids, vote.BlockID)
		if info.PeerID == "" {
			l.votes = append(l.votes, vote)
		}
	}
	if m := info.Msg.GetProposal(); m != nil && m.Proposal.Height == height {
		l.ids = append(l.ids, loadID(storeID(m.Proposal.BlockID)))
	}
	if m := info.Msg.GetBlockPart(); m != nil && m.Height == height {
		if part, err := types.PartFromProto(&m.Part); err == nil {
			l.parts = append(l.parts, part)
		}
	}
}
