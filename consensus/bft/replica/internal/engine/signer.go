package engine

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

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
)

// signer signs at most one message for each height, round and step, also
// across restarts. It is CometBFT's PrivValidator.
type signer struct {
	key   ed25519.PrivateKey
	dir   *datadir.Dir
	fail  func(error)
	voted func(*cmtproto.Vote)
	// decided is a height whose commit is known. Votes up to it would be wasted disk writes.
	decided atomic.Int64
}

func (s *signer) GetPubKey() (crypto.PubKey, error) {
	return cmted.PubKey(s.key.Public().(ed25519.PublicKey)), nil
}

func (s *signer) SignVote(chainID string, v *cmtproto.Vote) (err error) {
	at := datadir.Record{Height: v.Height, Round: v.Round, Step: voteStep(v.Type)}
	v.Signature, err = s.sign(at, &v.Timestamp, func() []byte { return types.VoteSignBytes(chainID, v) })
	if err == nil {
		s.voted(v)
	}
	return err
}

func (s *signer) SignProposal(chainID string, p *cmtproto.Proposal) (err error) {
	at := datadir.Record{Height: p.Height, Round: p.Round, Step: stepProposal}
	p.Signature, err = s.sign(at, &p.Timestamp, func() []byte { return types.ProposalSignBytes(chainID, p) })
	return err
}

func voteStep(t cmtproto.SignedMsgType) uint8 {
	if t == cmtproto.PrevoteType {
		return stepPrevote
	}
	return stepPrecommit
}

// sign records the message before it signs. After a restart CometBFT may ask
// for the last message again with a new timestamp; it then gets the old one.
func (s *signer) sign(at datadir.Record, stamp *time.Time, message func() []byte) ([]byte, error) {
	if at.Height <= s.decided.Load() {
		return nil, errDecided
	}
	at.Seconds, at.Nanos = stamp.Unix(), int32(stamp.Nanosecond())
	*stamp = time.Time{}
	at.Digest = sha256.Sum256(message())

	last := s.dir.Record()
	switch order := compareRecords(at, last); {
	case order > 0:
		if err := s.dir.SetRecord(at); err != nil {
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
