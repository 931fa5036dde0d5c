package engine

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/consensus"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/internal/display"
)

// This file checks what peers send before consensus sees it.

const (
	maxBlockParts = maxBlockBytes / int64(types.BlockPartSizeBytes)
	// maxBlockTxs is more than fit into a block if each has a signature.
	maxBlockTxs = maxBlockBytes / 64
	// blocksPerPeer is how many blocks one peer can keep in memory.
	blocksPerPeer = 2
)

var blockTimeTolerance = config.DefaultConsensusConfig().BlockTimeTolerance

// screen reports whether a message may go to the reactor. An error ends the
// link, so it is only for what no correct replica would pass on.
func (p *peer) screen(m *cmtcons.Message) (pass bool, err error) {
	switch m := m.Sum.(type) {
	case *cmtcons.Message_BlockPart:
		return false, p.receivePart(m.BlockPart)
	case *cmtcons.Message_Vote:
		if v := m.Vote.Vote; v == nil || len(v.Extension)+len(v.ExtensionSignature) > 0 {
			return false, errMalformed
		}
	case *cmtcons.Message_ProposalPol:
		round := p.chain.consensus.GetRoundState()
		return m.ProposalPol.Height == round.Height && m.ProposalPol.ProposalPol.Bits == int64(round.Validators.Size()), nil
	case *cmtcons.Message_VoteSetBits:
		if m.VoteSetBits.Round < 0 || m.VoteSetBits.Votes.Bits < 0 {
			return false, errMalformed
		}
	}
	return true, nil
}

// receivePart holds back the parts of a block until it is complete and has passed [checkBlock].
func (p *peer) receivePart(m *cmtcons.BlockPart) error {
	c, e := p.chain, p.engine
	part, err := types.PartFromProto(&m.Part)
	if err != nil {
		return err
	}
	if m.Round < 0 || part.Proof.Total > maxBlockParts || part.Proof.Index >= part.Proof.Total {
		return errMalformed
	}
	p.gossip.Get(types.PeerStateKey).(*consensus.PeerState).SetHasProposalBlockPart(m.Height, m.Round, int(part.Index))

	var lastValidators *types.ValidatorSet
	switch round := c.consensus.GetRoundState(); m.Height {
	case round.Height:
		lastValidators = round.LastValidators
	case round.Height + 1: // the votes that end this height may be queued already
		lastValidators = round.Validators
	default:
		return nil
	}

	header := types.PartSetHeader{Total: uint32(part.Proof.Total), Hash: part.Proof.ComputeRootHash()}
	ready, err := c.arriving.find(p.link.Name, m.Height, header).add(part, func(parts *types.PartSet) bool {
		err := catch(func() error { return checkBlock(parts, e.chainID, m.Height, lastValidators) })
		if err != nil && e.warnings.due("block from "+p.link.Name) {
			e.log.Warn("refusing a malformed block; its proposer or its sender is faulty", "peer", p.link.Name, "height", m.Height, "err", display.Error(err))
		}
		return err == nil
	})

	for _, part := range ready {
		err = errors.Join(err, c.consensus.AddProposalBlockPart(m.Height, m.Round, part, p.gossip.id))
	}
	return err
}

// checkBlock accepts only the canonical encoding of a block whose body belongs to
// its header. Consensus then compares the header with the replica's state.
func checkBlock(parts *types.PartSet, chainID string, height int64, lastValidators *types.ValidatorSet) error {
	block, err := decodeBlock(parts)
	if err != nil {
		return err
	}
	if block.ChainID != chainID || block.Height != height {
		return errors.New("it is for another cluster or height")
	}
	if canonical, err := block.MakePartSet(types.BlockPartSizeBytes); err != nil || !canonical.HasHeader(parts.Header()) {
		return errors.New("its encoding is not canonical")
	}
	last := block.LastCommit
	if height > 1 {
		return lastValidators.Copy().VerifyCommit(chainID, block.LastBlockID, height-1, last)
	}
	if last.Height != 0 || last.Round != 0 || !last.BlockID.IsZero() || len(last.Signatures) > 0 {
		return errors.New("the first block has a commit")
	}
	return nil
}

func decodeBlock(parts *types.PartSet) (*types.Block, error) {
	raw, err := io.ReadAll(parts.GetReader())
	if err != nil {
		return nil, err
	}
	var pb cmtproto.Block
	if err := pb.Unmarshal(raw); err != nil {
		return nil, err
	}
	if len(pb.Evidence.Evidence) > 0 {
		return nil, errors.New("blocks carry no evidence")
	}
	if len(pb.Data.Txs) > maxBlockTxs {
		return nil, fmt.Errorf("it has %d transactions, at most %d are allowed", len(pb.Data.Txs), maxBlockTxs)
	}
	return types.BlockFromProto(&pb)
}

// timely reports whether the replica may vote for a block with this time. It
// still applies what the others decide. Once every replica has had its turn to
// propose, the clocks are wrong and not the proposer, which must not stop the cluster.
func (c *chain) timely(blockTime time.Time) bool {
	e, round := c.engine, &c.consensus.RoundState
	if time.Until(blockTime) < blockTimeTolerance {
		return true
	}
	if e.warnings.due("block time") {
		e.log.Warn("a block's time is in the future; check the clocks of all replicas", "block_time", blockTime, "tolerance", blockTimeTolerance)
	}
	// Block times never fall, so after one such block the next ones are ahead too.
	if last := c.blocks.LoadBlockMeta(round.Height - 1); last != nil && blockTime.Sub(last.Header.Time) < blockTimeTolerance {
		return true
	}
	return int(round.Round) >= round.Validators.Size()
}

// arrivingBlocks are the last blocks of which each peer has sent a part. Peers
// that send the same block share it, and none can displace another's.
type arrivingBlocks struct {
	mu     sync.Mutex
	byPeer map[string][]*arrivingBlock // newest last
}

type arrivingBlock struct {
	height int64
	header types.PartSetHeader

	mu    sync.Mutex
	parts *types.PartSet
	valid bool
}

func (a *arrivingBlocks) find(peer string, height int64, header types.PartSetHeader) *arrivingBlock {
	a.mu.Lock()
	defer a.mu.Unlock()
	same := func(b *arrivingBlock) bool { return b.height == height && b.header.Equals(header) }
	var found *arrivingBlock
	for _, blocks := range a.byPeer {
		if i := slices.IndexFunc(blocks, same); i >= 0 {
			found = blocks[i]
		}
	}
	if found == nil {
		found = &arrivingBlock{height: height, header: header, parts: types.NewPartSetFromHeader(header)}
	}
	if a.byPeer == nil {
		a.byPeer = map[string][]*arrivingBlock{}
	}
	blocks := append(slices.DeleteFunc(a.byPeer[peer], same), found)
	a.byPeer[peer] = slices.Delete(blocks, 0, max(0, len(blocks)-blocksPerPeer))
	return found
}

// add returns the parts that consensus may have now. It calls check once, with the whole block.
func (b *arrivingBlock) add(part *types.Part, check func(*types.PartSet) bool) (ready []*types.Part, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.valid { // consensus may not have expected it the first time
		return []*types.Part{b.parts.GetPart(int(part.Index))}, nil
	}
	if added, err := b.parts.AddPart(part); !added || !b.parts.IsComplete() {
		return nil, err
	}
	b.valid = check(b.parts)
	if b.valid {
		ready = allParts(b.parts)
	}
	return ready, nil
}

func allParts(set *types.PartSet) []*types.Part {
	parts := make([]*types.Part, set.Total())
	for i := range parts {
		parts[i] = set.GetPart(i)
	}
	return parts
}
