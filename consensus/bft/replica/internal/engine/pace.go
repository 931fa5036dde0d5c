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

// The timeout grows to a multiple of the measured latency, within a limit.
// CometBFT's own grows only within one height, so an overloaded cluster would
// waste the first rounds of every block, and add to its load.
const (
	latencyFactor = 5
	maxStretch    = 25
)

func consensusConfig(timeout time.Duration) *config.ConsensusConfig {
	c := &config.ConsensusConfig{SkipTimeoutCommit: true, PeerGossipSleepDuration: timeout / 10, PeerQueryMaj23SleepDuration: 2 * timeout}
	setTimeouts(c, timeout)
	return c
}

func setTimeouts(c *config.ConsensusConfig, timeout time.Duration) {
	c.TimeoutPropose, c.TimeoutProposeDelta = timeout, timeout/2
	c.TimeoutPrevote, c.TimeoutPrevoteDelta = timeout/4, timeout/4
	c.TimeoutPrecommit, c.TimeoutPrecommitDelta = timeout/40, timeout/10
}

// latency is the average time from this replica's precommit for a block until
// the block is applied. A silent proposer does not raise it.
type latency struct {
	precommitted time.Time // zero unless the last precommit was for a block
	average      time.Duration
}

func (l *latency) applied(now time.Time) {
	if !l.precommitted.IsZero() {
		l.average += (now.Sub(l.precommitted) - l.average) / 4
		l.precommitted = time.Time{}
	}
}

func (l *latency) timeout(least time.Duration) time.Duration {
	return min(max(least, latencyFactor*l.average), maxStretch*least)
}

// expect sets the timeouts of a round. There is no point in waiting for a
// proposer that is not connected.
func (c *chain) expect(proposer *types.Validator, round int32) {
	e := c.engine
	setTimeouts(c.timeouts, c.latency.timeout(e.cfg.Timeout))
	c.timeouts.TimeoutPropose += e.pool.expect(round)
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
	switch {
	case v.Type != cmtproto.PrecommitType:
	case len(v.BlockID.Hash) > 0:
		c.latency.precommitted = time.Now()
	default:
		c.latency.precommitted = time.Time{}
		c.countFailed(v.Round + 1)
		c.expect(c.consensus.Validators.CopyIncrementProposerPriority(1).GetProposer(), v.Round+1)
	}
}

// countFailed counts the failed rounds of this height as they happen, so that they show during a stall.
func (c *chain) countFailed(rounds int32) {
	if rounds > c.failedRounds {
		c.engine.viewChanges.Add(uint64(rounds - c.failedRounds))
		c.failedRounds = rounds
	}
}

// pushProposal sends this replica's own proposal at once.
func (c *chain) pushProposal() {
	round := &c.consensus.RoundState
	if round.Proposal == nil || !bytes.Equal(round.Validators.GetProposer().PubKey.Bytes(), c.engine.key) {
		return
	}
	for _, p := range c.switcher.Peers().List() {
		p.(*gossipPeer).push(round)
	}
}
