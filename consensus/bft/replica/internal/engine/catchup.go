package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	cstypes "github.com/cometbft/cometbft/consensus/types"
	"github.com/cometbft/cometbft/p2p"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	followEvery     = 50 * time.Millisecond
	maxAnswerBytes  = 256 << 10 // an answer ends with the block that passes this
	maxAnswerBlocks = 128
	// fetchedID is the sender under which CometBFT gets fetched blocks.
	fetchedID p2p.ID = "fetched"
)

// follower keeps the replica level with the others for as long as it runs. It
// believes no claim: a block counts only with its commit, and a checkpoint only
// if f+1 replicas offer it.
type follower struct {
	*Engine
	lastRequest uint64
	// cost is the time that each peer has taken during the current catch-up. The
	// cheapest is asked next, so a slow or lying one is soon passed over.
	cost map[string]time.Duration

	began time.Time
	trial int64 // see watchCharter

	missing      int64 // the block that a peer has had since missingSince
	missingSince time.Time
}

// follow returns when the replica stops.
func (e *Engine) follow() error {
	f := &follower{Engine: e, cost: map[string]time.Duration{}, began: time.Now()}
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	previous := int64(-1)
	for e.ctx.Err() == nil {
		height := e.height.Load()
		progress, err := f.step(height, height == previous)
		if err != nil {
			return err
		}
		previous = height
		if !progress {
			select {
			case <-e.ctx.Done():
			case <-tick.C:
			}
		}
	}
	return nil
}

func (f *follower) step(height int64, stalled bool) (progress bool, err error) {
	c := f.currentChain()
	f.watchCharter(c)
	if height == 0 {
		if err := f.checkFirstCharter(); err != nil {
			return false, err
		}
	}

	if c == nil {
		if f.dir.First.Version == 1 {
			return f.bootstrap()
		}
		f.warnIfAllWait()
	}

	var ahead []*peer
	pruned := 0
	for _, p := range f.currentPeers() {
		switch lead := p.height.Load() - height; {
		case p.base.Load() > height+1:
			pruned++
		case lead > 1 || (lead == 1 && stalled && f.overdue(height)): // a lead of one is normal while the block arrives
			ahead = append(ahead, p)
		}
	}

	// A faulty replica can claim to have pruned the next block, so it takes f+1 of them to start a state transfer.
	if c == nil || pruned > f.currentCharter().Faults() {
		if done, err := f.transfer(height); done || err != nil || c == nil {
			return done, err
		}
	}

	if len(ahead) == 0 {
		if pruned == 0 {
			clear(f.cost)
		}
		return false, nil
	}

	p := slices.MinFunc(ahead, f.byCost)
	if err := f.fetch(c, p, height+1); err != nil {
		f.penalize(p, err)
		return false, nil
	}
	return true, nil
}

// overdue reports whether to fetch the block after height, which a peer has.
func (f *follower) overdue(height int64) bool {
	if f.missing != height+1 {
		f.missing, f.missingSince = height+1, time.Now()
	}
	return !f.pool.congested(false) || time.Since(f.missingSince) > f.relayGrace()
}

func (f *follower) byCost(a, b *peer) int {
	return cmp.Compare(f.cost[a.link.Name], f.cost[b.link.Name])
}

func (f *follower) penalize(p *peer, err error) {
	f.cost[p.link.Name] += requestTimeout
	f.log.Debug("cannot catch up from a replica", "peer", p.link.Name, "err", display.Error(err))
}

func (f *follower) ask(p *peer, kind byte, a, b int64) ([]byte, error) {
	began := time.Now()
	f.lastRequest++
	body, err := p.ask(f.lastRequest, kind, a, b)
	f.cost[p.link.Name] += time.Since(began)
	return body, err
}

func (f *follower) fetch(c *chain, p *peer, height int64) error {
	body, err := f.ask(p, kindGetBlocks, height, 0)
	if err != nil {
		return err
	}
	for first := true; first || len(body) > 0; first = false {
		var commit, block []byte
		var ok bool
		if commit, body, ok = cutField(body); !ok {
			return errMalformed
		}
		if block, body, ok = cutField(body); !ok {
			return errMalformed
		}
		if err := c.feed(height, commit, block); err != nil {
			return fmt.Errorf("block %d: %w", height, err)
		}
		height++
	}
	return nil
}

// feed gives a decided block to the running consensus as the votes and parts
// that it missed, and waits until it is applied. So there is no hand-over
// between catching up and voting.
func (c *chain) feed(height int64, rawCommit, block []byte) error {
	e := c.engine
	round := c.consensus.GetRoundState()
	if round.Height != height {
		return nil // gossip was faster
	}

	commit, err := decodeCommit(rawCommit, e.chainID, height, round.Validators)
	if err != nil {
		return err
	}
	if len(block) == 0 {
		return errMalformed
	}
	parts := types.NewPartSetFromData(block, types.BlockPartSizeBytes)
	if !parts.HasHeader(commit.BlockID.PartSetHeader) {
		return errors.New("it is not the block that was decided")
	}

	c.signer.decided.Store(height)
	c.withRound(func(round *cstypes.RoundState) {
		// A replica that saw the commit without the block may have gone on to a later round.
		if round.Height == height && round.CommitRound >= 0 && round.Step != cstypes.RoundStepCommit {
			round.Step, round.ProposalBlock, round.ProposalBlockParts = cstypes.RoundStepCommit, nil, types.NewPartSetFromHeader(parts.Header())
		}
	})

	// Without this claim, a liar's earlier vote would displace its vote in the commit.
	errs := []error{round.Votes.SetPeerMaj23(commit.Round, cmtproto.PrecommitType, fetchedID, commit.BlockID)}
	for i, sig := range commit.Signatures {
		if sig.BlockIDFlag == types.BlockIDFlagCommit {
			// CometBFT takes votes of only two unknown rounds from each sender.
			_, err := c.consensus.AddVote(commit.GetVote(int32(i)), p2p.ID(fmt.Sprint(fetchedID, commit.Round)))
			errs = append(errs, err)
		}
	}

	for i := range int(parts.Total()) {
		errs = append(errs, c.consensus.AddProposalBlockPart(height, commit.Round, parts.GetPart(i), fetchedID))
	}

	timeout := time.After(requestTimeout)
	for e.height.Load() < height {
		select {
		case <-e.applied:
		case <-timeout:
			return errors.Join(append(errs, errors.New("it was not applied in time"))...)
		case <-e.ctx.Done():
			return errClosed
		}
	}

	return nil
}

// decodeCommit verifies that more than two thirds of the validators signed a commit.
func decodeCommit(raw []byte, chainID string, height int64, validators *types.ValidatorSet) (commit *types.Commit, err error) {
	err = catch(func() (err error) {
		var pb cmtproto.Commit
		if err := pb.Unmarshal(raw); err != nil {
			return err
		}
		if commit, err = types.CommitFromProto(&pb); err != nil {
			return err
		}
		if commit.Height != height || commit.Size() != validators.Size() {
			return errors.New("the commit is for another height")
		}
		// ToVoteSet verifies each vote.
		if id, ok := commit.ToVoteSet(chainID, validators.Copy()).TwoThirdsMajority(); !ok || id.IsZero() || !id.Equals(commit.BlockID) {
			return errors.New("the commit has too few votes")
		}
		return nil
	})
	return commit, err
}

// appendBlocks appends the blocks from a height on, as the bytes that were voted on.
func (c *chain) appendBlocks(b []byte, from int64) []byte {
	for i := int64(0); i < maxAnswerBlocks && len(b) < maxAnswerBytes; i++ {
		commit := c.blocks.LoadSeenCommit(from + i)
		if commit == nil {
			break
		}
		var block []byte
		for index := range int(commit.BlockID.PartSetHeader.Total) {
			part := c.blocks.LoadBlockPart(from+i, index)
			if part == nil {
				return b
			}
			block = append(block, part.Bytes...)
		}
		rawCommit, err := commit.ToProto().Marshal()
		if err != nil {
			break
		}
		b = appendField(appendField(b, rawCommit), block)
	}
	return b
}

func appendField(b, field []byte) []byte {
	return append(append(b, numbers(int64(len(field)))...), field...)
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 8 || uint64(number(b, 0)) > uint64(len(b)-8) {
		return nil, nil, false
	}
	end := 8 + number(b, 0)
	return b[8:end], b[end:], true
}
