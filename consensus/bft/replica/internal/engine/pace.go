package engine

import (
	"bytes"
	"time"

	"github.com/cometbft/cometbft/config"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
)

// This file changes when messages are sent and how long a replica waits, never
// what it signs. Its methods run on the consensus goroutine, which holds
// CometBFT's lock, so they read the round's state directly.

// maxSkippedRound leaves the later rounds their full timeout, so that a
// proposal that arrives only through other replicas is accepted in the end.
const maxSkippedRound = 4

func consensusConfig(timeout time.Duration) *config.ConsensusConfig {
	return &config.ConsensusConfig{
		TimeoutPropose: timeout, TimeoutProposeDelta: timeout / 2,
		TimeoutPrevote: timeout / 4, TimeoutPrevoteDelta: timeout / 4,
		TimeoutPrecommit: timeout / 40, TimeoutPrecommitDelta: timeout / 10,
		SkipTimeoutCommit:           true,
		PeerGossipSleepDuration:     timeout / 10,
		PeerQueryMaj23SleepDuration: 2 * timeout,
	}
}

// expect sets the timeout for a round's proposal. There is no point in waiting
// for a proposer that is not connected.
func (c *chain) expect(proposer *types.Validator, round int32) {
	e := c.engine
	c.timeouts.TimeoutPropose, c.timeouts.TimeoutProposeDelta = e.cfg.Timeout, e.cfg.Timeout/2
	key := proposer.PubKey.Bytes()
	if round > maxSkippedRound || bytes.Equal(key, e.key) {
		return
	}
	for _, l := range e.mesh.Links() {
		if bytes.Equal(key, l.Key) {
			return
		}
	}
	c.timeouts.TimeoutPropose, c.timeouts.TimeoutProposeDelta = 0, 0
}

// voted sends this replica's vote at once. CometBFT's gossip polls, and is left
// to repair what a peer was not ready for. The vote is in the signing record,
// and the messages that led to it are in the write-ahead log.
func (c *chain) voted(v *cmtproto.Vote) {
	if f, ok := consensusFrame(voteChannel, &cmtcons.Vote{Vote: v}); ok {
		c.engine.mesh.Broadcast(f)
	}
	if v.Type == cmtproto.PrecommitType && len(v.BlockID.Hash) == 0 {
		c.expect(c.consensus.Validators.CopyIncrementProposerPriority(1).GetProposer(), v.Round+1)
	}
}

// pushProposal sends this replica's own proposal at once.
func (c *chain) pushProposal() {
	round := &c.consensus.RoundState
	if round.Proposal == nil || !bytes.Equal(round.Validators.GetProposer().PubKey.Bytes(), c.engine.key) {
		return
	}
	send := func(m wrapper) {
		if f, ok := consensusFrame(dataChannel, m); ok {
			c.engine.mesh.Broadcast(f)
		}
	}
	send(&cmtcons.Proposal{Proposal: *round.Proposal.ToProto()})
	for i := range int(round.ProposalBlockParts.Total()) {
		if part, err := round.ProposalBlockParts.GetPart(i).ToProto(); err == nil {
			send(&cmtcons.BlockPart{Height: round.Height, Round: round.Round, Part: *part})
		}
	}
}
