package engine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/proxy"
	sm "github.com/cometbft/cometbft/state"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// application is what CometBFT calls, always from the consensus goroutine. The
// methods that it leaves out are for features that are off.
type application struct {
	proxy.AppConnConsensus
	chain *chain
}

func (a application) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	if propose := a.chain.engine.cfg.propose; propose != nil {
		req.Txs = propose(req.Txs)
	}
	return &abci.ResponsePrepareProposal{Txs: req.Txs}, nil
}

// ProcessProposal accepts any transactions, since the server skips what is invalid.
func (a application) ProcessProposal(_ context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	a.chain.pushProposal()
	if !a.chain.timely(req.Time) {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_REJECT}, nil
	}
	return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_ACCEPT}, nil
}

func (a application) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	updates, err := a.chain.apply(req.Height, req.Txs)
	results := slices.Repeat([]*abci.ExecTxResult{{}}, len(req.Txs))
	return &abci.ResponseFinalizeBlock{TxResults: results, ValidatorUpdates: updates, AppHash: a.chain.appHash}, err
}

// Commit lets CometBFT prune the blocks before the oldest checkpoint.
func (a application) Commit(context.Context) (*abci.ResponseCommit, error) {
	if all := a.chain.engine.dir.Checkpoints(); len(all) > 1 && all[0].Height < a.chain.blocks.Height() {
		return &abci.ResponseCommit{RetainHeight: all[0].Height}, nil
	}
	return &abci.ResponseCommit{}, nil
}

// apply executes a block. An amendment also gets a checkpoint, because a new
// replica knows only the new charter and cannot begin earlier. The changed hash
// makes CometBFT add a block at once, after which the new replicas vote.
func (c *chain) apply(height int64, txs [][]byte) ([]abci.ValidatorUpdate, error) {
	e := c.engine
	rules := e.server.Rules()
	amended, err := e.server.Apply(uint64(height), txs)
	if err != nil {
		e.fail(err) // CometBFT would keep only its text
		return nil, err
	}

	if now := e.server.Rules(); now != rules {
		// A build that has skipped the upgrade then disagrees with the very next block.
		sum := sha256.Sum256(e.server.Checkpoint())
		c.appHash = sum[:]
		if c.consensus != nil {
			e.log.Info("the cluster's rules were raised; older builds can no longer take part", "rules", now, "height", height)
		}
	}

	if amended || height%e.cfg.checkpointEvery == 0 {
		c.checkpoint = e.server.Checkpoint()
		sum := sha256.Sum256(c.checkpoint)
		c.appHash = sum[:]
	}

	var updates []abci.ValidatorUpdate
	var leaving []bft.Replica
	if amended {
		next := e.server.Charter()
		leaving = missingFrom(next, c.charter.Replicas)
		for _, r := range leaving {
			updates = append(updates, abci.Ed25519ValidatorUpdate(r.Key, 0))
		}
		for _, r := range missingFrom(c.charter, next.Replicas) {
			updates = append(updates, abci.Ed25519ValidatorUpdate(r.Key, votingPower))
		}
		c.charter = next
		e.adopt(next)
	}

	if left := c.leaving.Swap(&leaving); c.consensus != nil && (amended || (left != nil && len(*left) > 0)) {
		c.charterChanged(amended)
	}

	return updates, nil
}

// charterChanged runs after an amendment, and again when the replica that it
// removed has cast its last vote.
func (c *chain) charterChanged(amended bool) {
	e := c.engine
	c.updatePeers()
	if !amended {
		return
	}
	e.log.Info("the charter was amended", "charter_version", c.charter.Version)
	if _, err := e.self(); err != nil {
		e.log.Warn("an amendment removed this replica; it can be shut down")
	}
}

func missingFrom(c bft.Charter, replicas []bft.Replica) []bft.Replica {
	return slices.DeleteFunc(slices.Clone(replicas), func(r bft.Replica) bool {
		_, ok := findReplica(c, r.Key)
		return ok
	})
}

// saving runs when a block has been applied.
func (c *chain) saving(state sm.State) error {
	e := c.engine
	if c.checkpoint != nil {
		if err := c.storeCheckpoint(state); err != nil {
			return fmt.Errorf("store checkpoint %d: %w", state.LastBlockHeight, err)
		}
	}
	if c.consensus != nil {
		c.countFailed(c.consensus.CommitRound)
		c.failedRounds = 0
		e.lastBlock.Store(new(time.Now()))
		c.latency.applied(time.Now())
		c.expect(state.Validators.GetProposer(), 0)
	}
	e.height.Store(state.LastBlockHeight)
	select {
	case e.applied <- struct{}{}:
	default:
	}
	return nil
}

func (c *chain) storeCheckpoint(state sm.State) error {
	// Clear what may differ between replicas.
	state.Version.Software = ""
	state.LastHeightConsensusParamsChanged = state.LastBlockHeight + 1
	commit, err := c.blocks.LoadSeenCommit(state.LastBlockHeight).ToProto().Marshal()
	if err != nil {
		return err
	}
	cp := datadir.Checkpoint{Height: state.LastBlockHeight, Size: int64(len(c.checkpoint)), Header: state.Bytes(), Commit: commit}
	if err := c.engine.saveCheckpoint(cp, c.checkpoint); err != nil {
		return err
	}
	c.checkpoint = nil
	if err := pruneWAL(c.engine.dir); err != nil {
		c.engine.log.Warn("cannot prune the write-ahead log", "err", err)
	}
	return nil
}
