package engine

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	sm "github.com/cometbft/cometbft/state"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// ErrProof is documented in package replica.
var ErrProof = errors.New("not a proof of a double vote")

// Proof is documented in package replica.
type Proof struct {
	Name   string
	Key    ed25519.PublicKey
	Height uint64
	Round  int
	Votes  []byte
}

// VerifyProof checks that votes are two different votes of one of the charter's
// replicas in the same step.
func VerifyProof(c bft.Charter, votes []byte) (Proof, error) {
	var pair cmtproto.DuplicateVoteEvidence
	if err := pair.Unmarshal(votes); err != nil {
		return Proof{}, fmt.Errorf("%w: %v", ErrProof, err)
	}
	a, errA := decodeVote(pair.VoteA)
	b, errB := decodeVote(pair.VoteB)
	if err := errors.Join(errA, errB); err != nil {
		return Proof{}, fmt.Errorf("%w: %v", ErrProof, err)
	}
	if a.Height != b.Height || a.Round != b.Round || a.Type != b.Type || a.BlockID.Equals(b.BlockID) {
		return Proof{}, fmt.Errorf("%w: the votes do not conflict", ErrProof)
	}
	for _, r := range c.Replicas {
		if key := cmted.PubKey(r.Key); len(key) == ed25519.PublicKeySize && a.Verify(chainID(c), key) == nil && b.Verify(chainID(c), key) == nil {
			return Proof{Name: r.Name, Key: r.Key, Height: uint64(a.Height), Round: int(a.Round), Votes: encodePair(a, b)}, nil
		}
	}
	return Proof{}, fmt.Errorf("%w: no replica of the charter signed both votes", ErrProof)
}

// decodeVote returns a vote that is safe to verify. It drops the extension,
// which the signature does not cover.
func decodeVote(pb *cmtproto.Vote) (*types.Vote, error) {
	if pb == nil {
		return nil, errors.New("a vote is missing")
	}
	v, err := types.VoteFromProto(pb)
	if err != nil {
		return nil, err
	}
	v.Extension, v.ExtensionSignature = nil, nil
	return v, v.ValidateBasic()
}

func encodePair(a, b *types.Vote) []byte {
	votes, _ := (&cmtproto.DuplicateVoteEvidence{VoteA: a.ToProto(), VoteB: b.ToProto()}).Marshal() // both were decoded or verified
	return votes
}

// proofs keeps the first proof against each replica, and passes it on. It is
// CometBFT's evidence pool, and keeps evidence out of blocks.
type proofs struct {
	sm.EmptyEvidencePool
	engine *Engine

	mu    sync.Mutex
	byKey map[string]Proof
}

func (p *proofs) ReportConflictingVotes(a, b *types.Vote) { p.add(encodePair(a, b)) }

func (p *proofs) CheckEvidence(list types.EvidenceList) error {
	if len(list) > 0 {
		return errors.New("blocks carry no evidence")
	}
	return nil
}

func (p *proofs) load() {
	for _, r := range p.engine.currentCharter().Replicas {
		p.add(p.engine.dir.Proof(r.Key))
	}
}

// add ignores an invalid proof: its sender may have another version of the charter.
func (p *proofs) add(votes []byte) {
	e := p.engine
	proof, err := VerifyProof(e.currentCharter(), votes)
	if err != nil {
		return
	}
	p.mu.Lock()
	_, known := p.byKey[string(proof.Key)]
	if !known {
		p.byKey[string(proof.Key)] = proof
	}
	p.mu.Unlock()
	if known {
		return
	}
	e.log.Error("a replica voted twice; replace it by an amendment", "liar", proof.Name, "height", proof.Height, "round", proof.Round)
	if err := e.dir.SaveProof(proof.Key, proof.Votes); err != nil {
		e.log.Warn("cannot store the proof of a double vote", "err", err)
	}
	e.mesh.Broadcast(mesh.Frame{Kind: kindProof, Body: proof.Votes})
}

// list returns the proofs against the replicas of the current charter.
func (p *proofs) list() []Proof {
	charter := p.engine.currentCharter()
	p.mu.Lock()
	defer p.mu.Unlock()
	var list []Proof
	for _, r := range charter.Replicas {
		if proof, ok := p.byKey[string(r.Key)]; ok {
			proof.Key, proof.Votes = bytes.Clone(proof.Key), bytes.Clone(proof.Votes)
			list = append(list, proof)
		}
	}
	slices.SortFunc(list, func(a, b Proof) int { return strings.Compare(a.Name, b.Name) })
	return list
}
