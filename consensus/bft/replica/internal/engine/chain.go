package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/consensus"
	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/p2p"
	sm "github.com/cometbft/cometbft/state"
	"github.com/cometbft/cometbft/store"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

const (
	blocksDir     = datadir.BlocksDir
	maxBlockBytes = 2 << 20
	// votingPower is above 1 so that CometBFT's legacy median of vote times, which rounds down, is never a liar's.
	votingPower = 10
)

// chain is the stored blocks and the consensus that extends them. A state
// transfer replaces it.
type chain struct {
	engine   *Engine
	db       *guardedDB
	blocks   *store.BlockStore
	states   *stateStore
	executor *sm.BlockExecutor
	signer   *signer
	leaving  atomic.Pointer[[]bft.Replica]
	users    sync.WaitGroup // the links that deliver to it, and the resumer
	arriving arrivingBlocks

	// Set by start.
	consensus   *consensus.State
	reactor     *consensus.Reactor
	switcher    *p2p.Switch
	events      *types.EventBus
	wal         io.Closer
	ticker      consensus.TimeoutTicker
	changes     chan func(*cstypes.RoundState)
	stopResumer context.CancelFunc

	// The rest belongs to the goroutine that applies blocks.
	timeouts     *config.ConsensusConfig
	failedRounds int32
	latency      latency
	charter      bft.Charter
	appHash      []byte // of the last checkpoint
	checkpoint   []byte // taken, and not stored yet
}

// openChain brings the server to the last stored block. It returns nil if the
// replica has to begin with a checkpoint from the others.
func openChain(ctx context.Context, e *Engine) (_ *chain, err error) {
	c := &chain{engine: e}
	if err := c.openStores(); err != nil {
		return nil, err
	}
	found := false
	err = catch(func() (err error) {
		found, err = c.recover(ctx)
		return err
	})
	if err != nil || !found {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *chain) openStores() error {
	e := c.engine
	db, err := openBlockDB(e.dir.Path(blocksDir), e.fail)
	if err != nil {
		return fmt.Errorf("open the block store: %w; fix the cause, and start the replica on the same directory", err)
	}
	c.db = &guardedDB{DB: db, fail: e.fail}
	c.blocks = store.NewBlockStore(c.db)
	c.states = &stateStore{Store: sm.NewStore(c.db, sm.StoreOptions{DiscardABCIResponses: true}), db: c.db, saving: c.saving}
	c.executor = sm.NewBlockExecutor(c.states, log.NewNopLogger(), application{chain: c}, e.pool, e.proofs, c.blocks)
	return e.dir.Sync(blocksDir)
}

// recover restores the newest usable checkpoint, or else the first charter's
// empty state, and replays the blocks after it.
func (c *chain) recover(ctx context.Context) (found bool, err error) {
	e := c.engine
	state, err := c.states.Load()
	if err != nil {
		return false, err
	}

	from, err := c.restoreNewest(state.LastBlockHeight)
	if err != nil {
		return false, err
	}
	c.charter = e.server.Charter()
	switch {
	case from.Height == 0 && e.dir.First.Version > 1:
		return false, nil
	case from.Height == 0:
		sum := sha256.Sum256(e.server.Checkpoint())
		c.appHash = sum[:]
	}

	// After a state transfer, or the loss of files, the blocks do not continue the checkpoint.
	if state.IsEmpty() || from.Height > state.LastBlockHeight ||
		(from.Height < state.LastBlockHeight && (c.blocks.Base() == 0 || c.blocks.Base() > from.Height+1)) {
		if state, err = c.reset(from); err != nil {
			return false, err
		}
	}

	for height := from.Height + 1; height <= state.LastBlockHeight; height++ {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		block := c.blocks.LoadBlock(height)
		if block == nil {
			return false, missingBlock(height)
		}
		if _, err := c.apply(height, block.Txs.ToSliceOfBytes()); err != nil {
			return false, err
		}
		c.checkpoint = nil
	}

	if !bytes.Equal(c.appHash, state.AppHash) {
		return false, fmt.Errorf("%w: replaying its blocks gives another state than before; was it written by an incompatible build?", datadir.ErrCorrupt)
	}

	e.height.Store(state.LastBlockHeight)
	for next := state.LastBlockHeight + 1; err == nil && next <= c.blocks.Height(); next++ {
		block := c.blocks.LoadBlock(next)
		if block == nil {
			return false, missingBlock(next)
		}
		state, err = c.executor.ApplyBlock(state, c.blocks.LoadBlockMeta(next).BlockID, block)
	}

	return true, err
}

func missingBlock(height int64) error {
	return fmt.Errorf("%w: block %d is missing; check the disk; "+
		"if another replica has its blocks, move %s aside, and the replica fetches it again",
		datadir.ErrCorrupt, height, blocksDir)
}

// restoreNewest returns the zero checkpoint if none is usable.
func (c *chain) restoreNewest(saved int64) (datadir.Checkpoint, error) {
	e := c.engine
	for _, cp := range slices.Backward(e.dir.Checkpoints()) {
		if cp.Height > saved && cp.Height <= c.blocks.Height() && c.blocks.Base() <= saved+1 {
			continue // its block is applied again
		}
		header, _, err := decodeCheckpoint(cp, e.chainID)
		if err != nil {
			return cp, fmt.Errorf("%w: checkpoint %d: %v", datadir.ErrCorrupt, cp.Height, err)
		}
		file, err := e.dir.OpenState(cp.Height)
		if err != nil {
			return cp, err
		}
		state, err := io.ReadAll(file)
		if err := errors.Join(err, file.Close()); err != nil {
			return cp, err
		}
		if sum := [32]byte(header.AppHash); sha256.Sum256(state) != sum {
			e.log.Warn("passing over a corrupt checkpoint", "height", cp.Height)
		} else {
			c.appHash = header.AppHash
			return cp, e.server.Restore(state, sum)
		}
	}
	return datadir.Checkpoint{}, nil
}

// reset empties the stores and begins them at a checkpoint, or at height 0.
func (c *chain) reset(from datadir.Checkpoint) (sm.State, error) {
	if err := errors.Join(c.db.Close(), c.engine.dir.Discard(blocksDir)); err != nil {
		return sm.State{}, err
	}
	if err := c.openStores(); err != nil {
		return sm.State{}, err
	}
	if from.Height == 0 {
		state, err := genesis(c.charter, c.appHash)
		if err != nil {
			return state, err
		}
		return state, c.states.Save(state)
	}
	state, commit, err := decodeCheckpoint(from, c.engine.chainID)
	if err != nil {
		return state, err
	}
	if err := c.blocks.SaveSeenCommit(from.Height, commit); err != nil {
		return state, err
	}
	return state, c.states.Bootstrap(state)
}

func genesis(charter bft.Charter, appHash []byte) (sm.State, error) {
	doc := &types.GenesisDoc{
		GenesisTime: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), ChainID: chainID(charter), InitialHeight: 1, AppHash: appHash,
		ConsensusParams: &types.ConsensusParams{
			Block: types.BlockParams{MaxBytes: maxBlockBytes, MaxGas: -1},
			// Headers are kept until evidence expires, and blocks carry none.
			Evidence:  types.EvidenceParams{MaxAgeNumBlocks: 1, MaxAgeDuration: 1},
			Validator: types.ValidatorParams{PubKeyTypes: []string{types.ABCIPubKeyTypeEd25519}},
			Version:   types.VersionParams{App: protocolVersion},
		},
	}
	for _, r := range charter.Replicas {
		doc.Validators = append(doc.Validators, types.GenesisValidator{PubKey: cmted.PubKey(r.Key), Power: votingPower})
	}
	return sm.MakeGenesisState(doc)
}

// start runs consensus from the stored state.
func (c *chain) start() error {
	e := c.engine
	state, err := c.states.Load()
	if err != nil {
		return err
	}

	if err := migrateRecord(e.dir, e.chainID, e.key); err != nil {
		return fmt.Errorf("migrate the signing record: %w", err)
	}
	if err := prepareWAL(e.dir, state.LastBlockHeight, e.log); err != nil {
		return fmt.Errorf("open the write-ahead log: %w", err)
	}

	c.timeouts = consensusConfig(e.cfg.Timeout)
	c.timeouts.SetWalFile(walPath(e.dir))
	c.events = types.NewEventBusWithBufferCapacity(256)
	if err := c.events.Start(); err != nil {
		return err
	}

	logger := engineLog{log: e.log, fail: e.fail}
	c.consensus = consensus.NewState(c.timeouts, state, c.executor, c.blocks, c, e.proofs)
	c.signer = &signer{key: e.cfg.Key, dir: e.dir, fail: e.fail, voted: c.voted, round: &c.consensus.RoundState, ready: e.maySign}
	resumer := newResumer(c)
	c.consensus.SetLogger(logger)
	c.consensus.SetPrivValidator(c.signer)
	c.reactor = consensus.NewReactor(c.consensus, false)
	c.reactor.SetEventBus(c.events)
	c.executor.SetEventBus(types.NopEventBus{})

	// The switch is never started. The reactor uses it as the list of peers.
	c.switcher = p2p.NewSwitch(
		config.DefaultP2PConfig(),
		p2p.NewMultiplexTransport(p2p.DefaultNodeInfo{}, p2p.NodeKey{}, p2p.MConnConfig(config.DefaultP2PConfig())),
	)
	c.switcher.AddReactor("CONSENSUS", c.reactor)

	if err := e.pool.Update(0, nil, nil, nil, nil); err != nil {
		return err
	}

	if err := deferWAL(c.consensus, walPath(e.dir)); err != nil {
		return fmt.Errorf("open the write-ahead log: %w", err)
	}
	if err := catch(c.reactor.Start); err != nil {
		c.wal = abandon(c.consensus)
		return fmt.Errorf("replay the write-ahead log: %w; check the disk and start again; if that fails too, move %s aside", err, e.dir.Path(walDir))
	}
	c.wal = adoptWAL(c.consensus)

	var ctx context.Context
	ctx, c.stopResumer = context.WithCancel(e.ctx)
	c.users.Go(func() { e.fail(catch(func() error { return resumer.run(ctx) })) })
	return nil
}

// close requires that the chain's links are closed.
func (c *chain) close() error {
	if c.stopResumer != nil {
		c.stopResumer()
	}
	c.users.Wait()
	var errs []error
	if c.reactor != nil && c.reactor.IsRunning() {
		errs = append(errs, c.reactor.Stop())
	}
	if c.wal != nil {
		errs = append(errs, c.wal.Close())
	}
	if c.events != nil {
		errs = append(errs, c.events.Stop())
	}
	_ = c.states.flush() // it only shortens the next start
	return errors.Join(append(errs, c.db.Close())...)
}

// base returns the first height whose block this replica can send.
func (c *chain) base() int64 {
	if base := c.blocks.Base(); base > 0 {
		return base
	}
	return c.engine.height.Load() + 1
}

func (c *chain) updatePeers() {
	var leaving []bft.Replica
	if p := c.leaving.Load(); p != nil {
		leaving = *p
	}
	c.engine.setPeers(leaving)
}
