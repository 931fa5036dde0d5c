package engine

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	cstypes "github.com/cometbft/cometbft/consensus/types"
	"github.com/cometbft/cometbft/crypto"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// The steps of a round, as the signing record stores them.
const (
	stepProposal uint8 = 1 + iota
	stepPrevote
	stepPrecommit
)

var (
	errDecided  = errors.New("the block is already decided")
	errConflict = errors.New("the signing record has a later or a different message")
	errBehind   = errors.New("the replica has not caught up since it started")
	errLocked   = errors.New("the signing record has a lock on another block")
)

// signer signs at most one message for each height, round and step, also
// across restarts, and none against its lock. It is CometBFT's PrivValidator,
// and its methods run under CometBFT's mutex.
type signer struct {
	key   ed25519.PrivateKey
	dir   *datadir.Dir
	fail  func(error)
	voted func(*cmtproto.Vote)
	round *cstypes.RoundState
	ready func(height int64) bool
	// deferred are the last votes from before the replica was ready. Consensus asks only once.
	deferred []cmtproto.Vote
	// decided is a height whose commit is known. Votes up to it would be wasted disk writes.
	decided atomic.Int64
}

func (s *signer) GetPubKey() (crypto.PubKey, error) {
	return cmted.PubKey(s.key.Public().(ed25519.PublicKey)), nil
}

func (s *signer) SignVote(chainID string, v *cmtproto.Vote) error {
	if len(v.BlockID.Hash) == 0 {
		v.Timestamp = time.Now().UTC() // only a validated block may influence a vote
	}
	if !s.signDeferred(chainID) {
		s.deferred = append(s.deferred, *v)
		s.deferred = s.deferred[max(0, len(s.deferred)-len(datadir.Record{}.Votes)):]
		return errBehind
	}
	err := s.signVote(chainID, v)
	if err == nil {
		s.voted(v)
	}
	return err
}

// signDeferred reports whether the replica is ready. The resumer sends the votes.
func (s *signer) signDeferred(chainID string) bool {
	if !s.ready(s.round.Height) {
		return false
	}
	for _, v := range s.deferred {
		if v.Height == s.round.Height {
			_ = s.signVote(chainID, &v) // those from the log's replay are signed already
		}
	}
	s.deferred = nil
	return true
}

// signVote refuses a prevote against the lock, and records one for the locked
// block in its place. A prevote for no block could unlock other replicas.
func (s *signer) signVote(chainID string, v *cmtproto.Vote) (err error) {
	vote := storeVote(v)
	at := s.next(v.Height, v.Round, vote.Step)
	wasUnlocked := at.Lock.State == datadir.Unlocked
	at.Lock = lockAt(at.Lock, v.Round, s.round.Votes)
	var refusal error
	var block []byte
	switch {
	case vote.Step == stepPrecommit:
		if parts := s.round.LockedBlockParts; parts.HasHeader(loadID(vote.Block).PartSetHeader) {
			block = blockBytes(parts)
		}
	case wasUnlocked: // no lock needs the stored block, and storing this one now saves the precommit a sync
		if parts := s.round.ProposalBlockParts; parts.HasHeader(loadID(vote.Block).PartSetHeader) {
			block = blockBytes(parts)
		}
	case at.Lock.State == datadir.Unlocked:
	case at.Lock.State != datadir.Locked:
		return errLocked
	case at.Lock.Block != vote.Block:
		vote.Block, refusal = at.Lock.Block, errLocked
		v = loadVote(v.Height, vote).ToProto()
	}
	noteVote(&at, vote)
	v.Signature, err = s.sign(at, block, &v.Timestamp, func() []byte { return types.VoteSignBytes(chainID, v) })
	return cmp.Or(err, refusal)
}

// repeat returns a vote of the signing record, with the signature that it had.
func (s *signer) repeat(chainID string, height int64, v datadir.Vote) *types.Vote {
	vote := loadVote(height, v)
	vote.Signature = ed25519.Sign(s.key, types.VoteSignBytes(chainID, vote.ToProto()))
	return vote
}

func (s *signer) SignProposal(chainID string, p *cmtproto.Proposal) (err error) {
	if !s.signDeferred(chainID) {
		return errBehind
	}
	p.Signature, err = s.sign(s.next(p.Height, p.Round, stepProposal), nil, &p.Timestamp, func() []byte { return types.ProposalSignBytes(chainID, p) })
	return err
}

// next begins the record of a message. The lock and the votes last for one height.
func (s *signer) next(height int64, round int32, step uint8) datadir.Record {
	at := datadir.Record{Height: height, Round: round, Step: step}
	if last := s.dir.Record(); last.Height == height {
		at.Lock, at.Votes = last.Lock, last.Votes
	}
	return at
}

func voteStep(t cmtproto.SignedMsgType) uint8 {
	if t == cmtproto.PrevoteType {
		return stepPrevote
	}
	return stepPrecommit
}

// sign records the message before it signs. After a restart CometBFT may ask
// for the last message again with a new timestamp; it then gets the old one.
func (s *signer) sign(at datadir.Record, block []byte, stamp *time.Time, message func() []byte) ([]byte, error) {
	if at.Height <= s.decided.Load() {
		return nil, errDecided
	}
	if err := catch(func() error { message(); return nil }); err != nil {
		return nil, fmt.Errorf("encode the message: %w", err)
	}
	at.Seconds, at.Nanos = stamp.Unix(), int32(stamp.Nanosecond())
	*stamp = time.Time{}
	at.Digest = sha256.Sum256(message())

	last := s.dir.Record()
	switch order := compareRecords(at, last); {
	case order > 0:
		if err := s.dir.SetRecordAndBlock(at, block); err != nil {
			s.fail(fmt.Errorf("write the signing record: %w", err))
			return nil, err
		}
	case order == 0 && at.Digest == last.Digest:
		at = last
	default:
		return nil, errConflict
	}
	*stamp = time.Unix(at.Seconds, int64(at.Nanos)).UTC()
	return ed25519.Sign(s.key, message()), nil
}

func compareRecords(a, b datadir.Record) int {
	return cmp.Or(cmp.Compare(a.Height, b.Height), cmp.Compare(a.Round, b.Round), cmp.Compare(a.Step, b.Step))
}
