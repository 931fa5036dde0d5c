package engine

import (
	"context"
	"encoding/hex"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/cometbft/cometbft/consensus"
	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/p2p"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

const (
	// recordID is the sender under which consensus gets messages from the signing record.
	recordID p2p.ID = "record"
	// lagGrace is how long gossip has to bring the replica to a later round.
	lagGrace = time.Second
)

// resumer brings consensus back to where the signing record and the other
// replicas are, so that an undecided height survives the loss of logs. It only
// repeats signed messages and ends waits early. Neither can break safety.
type resumer struct {
	*chain

	// The block of the lock with which the replica started, or nil.
	block *types.Block
	parts *types.PartSet

	lagHeight int64 // at which the replica has been in too early a round since lagSince
	lagSince  time.Time
}

// newResumer must be called before consensus starts.
func newResumer(c *chain) *resumer {
	r := &resumer{chain: c}
	c.ticker, c.changes = consensus.NewTimeoutTicker(), make(chan func(*cstypes.RoundState), 16)
	c.consensus.SetTimeoutTicker(r.ticker)
	dir := c.engine.dir
	if raw := dir.LockedBlock(); len(raw) > 0 {
		if parts := types.NewPartSetFromData(raw, types.BlockPartSizeBytes); parts.HasHeader(loadID(dir.Record().Lock.Block).PartSetHeader) {
			if block, err := decodeBlock(parts); err == nil {
				r.block, r.parts = block, parts
			}
		}
	}
	return r
}

func (r *resumer) run(ctx context.Context) error {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := r.step(); err != nil {
			return err
		}
	}
}

func (r *resumer) step() error {
	var votes []*types.Vote
	var parts []*types.Part
	r.paused(func(round *cstypes.RoundState) {
		r.signer.signDeferred(r.engine.chainID)
		goal := r.peersRound(round)
		if signed := r.engine.dir.Record(); signed.Height == round.Height && signed.Step <= stepPrecommit {
			votes, parts, goal = r.missingVotes(round, signed), r.restoreBlock(round, signed.Lock), max(goal, signed.Round)
		}
		r.advance(round, goal)
	})
	for _, vote := range votes {
		if _, err := r.consensus.AddVote(vote, recordID); err != nil {
			return err
		}
	}
	for _, part := range parts {
		if err := r.consensus.AddProposalBlockPart(r.block.Height, 0, part, recordID); err != nil {
			return err
		}
	}
	return nil
}

// missingVotes returns the recorded votes that consensus lacks. Gossip then passes them on.
func (r *resumer) missingVotes(round *cstypes.RoundState, signed datadir.Record) (votes []*types.Vote) {
	address := cmted.PubKey(r.engine.key).Address()
	index, _ := round.Validators.GetByAddress(address)
	for _, v := range signed.Votes {
		set := round.Votes.Prevotes(v.Round)
		if v.Step == stepPrecommit {
			set = round.Votes.Precommits(v.Round)
		}
		if v.Step != 0 && index >= 0 && set != nil && set.GetByIndex(index) == nil {
			vote := r.signer.repeat(r.engine.chainID, signed.Height, v)
			vote.ValidatorAddress, vote.ValidatorIndex = address, index
			votes = append(votes, vote)
		}
	}
	return votes
}

// restoreBlock makes the locked block this replica's next proposal, since no
// other may have it. It returns the block's parts if consensus waits for them.
func (r *resumer) restoreBlock(round *cstypes.RoundState, lock datadir.Lock) []*types.Part {
	if lock.State != datadir.Locked || !r.block.HashesTo(lock.Block.Hash[:]) {
		return nil
	}
	if round.ValidRound < lock.Round && round.ValidBlock != r.block {
		r.withRound(func(round *cstypes.RoundState) {
			if round.Height == r.block.Height && round.ValidRound < lock.Round {
				round.ValidRound, round.ValidBlock, round.ValidBlockParts = -1, r.block, r.parts
			}
		})
	}
	if awaited := round.ProposalBlockParts; awaited.HasHeader(r.parts.Header()) && !awaited.IsComplete() {
		return allParts(r.parts)
	}
	return nil
}

// peersRound returns the latest round of this height that f+1 validators claim to have reached.
func (r *resumer) peersRound(round *cstypes.RoundState) int32 {
	var rounds []int32
	for _, v := range round.Validators.Validators {
		if p := r.switcher.Peers().Get(p2p.ID(hex.EncodeToString(v.PubKey.Bytes()))); p != nil {
			if theirs := p.Get(types.PeerStateKey).(*consensus.PeerState).GetRoundState(); theirs.Height == round.Height {
				rounds = append(rounds, theirs.Round)
			}
		}
	}
	slices.Sort(rounds)
	if i := len(rounds) - 1 - (round.Validators.Size()-1)/3; i >= 0 {
		return rounds[i]
	}
	return 0
}

// advance ends a round before goal, whose votes may be lost everywhere. It also
// starts the timeout that the replica's own prevote would, if that is not a new one.
func (r *resumer) advance(round *cstypes.RoundState, goal int32) {
	switch {
	case round.Round >= goal:
		r.lagHeight = 0
	case r.lagHeight != round.Height:
		r.lagHeight, r.lagSince = round.Height, time.Now()
	case time.Since(r.lagSince) > lagGrace:
		if height := round.Height; round.Step == cstypes.RoundStepCommit { // the others no longer send this round's block
			r.withRound(func(round *cstypes.RoundState) {
				if round.Height == height && round.Step == cstypes.RoundStepCommit {
					round.Step = cstypes.RoundStepPrecommit
				}
			})
		}
		r.expire(roundTimeout{Height: round.Height, Round: round.Round, Step: cstypes.RoundStepPrecommitWait})
	}
	if round.Step == cstypes.RoundStepPrevote && round.Votes.Prevotes(round.Round).HasTwoThirdsAny() {
		r.ticker.ScheduleTimeout(roundTimeout{
			Duration: r.timeouts.Prevote(round.Round),
			Height:   round.Height,
			Round:    round.Round,
			Step:     cstypes.RoundStepPrevoteWait,
		})
	}
}

// expire delivers a timeout at once. The ticker itself schedules each only one time.
func (c *chain) expire(t roundTimeout) {
	expired := exposed(reflect.ValueOf(c.ticker).Elem().FieldByName("tockChan"))
	expired.TrySend(reflect.ValueOf(t)) // repeated at the next step if the queue is full
}

// roundTimeout is assignable to the unexported type of CometBFT's timeouts.
type roundTimeout = struct {
	Duration time.Duration         `json:"duration"`
	Height   int64                 `json:"height"`
	Round    int32                 `json:"round"`
	Step     cstypes.RoundStepType `json:"step"`
}

// withRound queues f for the consensus goroutine, which alone may write the
// round's state. It drops f if the queue is full; callers try again later.
func (c *chain) withRound(f func(*cstypes.RoundState)) {
	select {
	case c.changes <- f:
		c.expire(roundTimeout{}) // only wakes the goroutine
	default:
	}
}

// TxsAvailable is the pool's. Consensus calls it before it waits for each event,
// so it also runs the queued changes.
func (c *chain) TxsAvailable() <-chan struct{} {
	for len(c.changes) > 0 {
		c.paused(<-c.changes)
	}
	return c.engine.pool.TxsAvailable()
}

// paused runs f under the mutex of consensus. To write the state, use withRound.
func (c *chain) paused(f func(*cstypes.RoundState)) {
	mu := exposed(reflect.ValueOf(c.consensus).Elem().FieldByName("mtx")).Addr().Interface().(sync.Locker)
	mu.Lock()
	defer mu.Unlock()
	f(&c.consensus.RoundState)
}

// maySign reports whether the replica has caught up since it started: a quorum,
// itself included, has not decided this height. A peer's status follows its
// reminder, so a replica with an outdated directory stops before it signs.
func (e *Engine) maySign(height int64) bool {
	if e.caughtUp.Load() {
		return true
	}
	charter := e.currentCharter()
	level := e.peerNames(func(p *peer) bool {
		_, votes := findReplica(charter, p.link.Key)
		return votes && p.greeted.Load() && p.height.Load() < height
	})
	if len(level) >= charter.Quorum()-1 {
		e.caughtUp.Store(true)
	}
	return e.caughtUp.Load()
}
