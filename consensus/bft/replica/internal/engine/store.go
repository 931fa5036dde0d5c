package engine

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	sm "github.com/cometbft/cometbft/state"
	"github.com/cometbft/cometbft/types"
)

// guardedDB keeps CometBFT's gossip goroutines from panicking. They read blocks
// for a moment after they are stopped, and nothing can wait for them.
type guardedDB struct {
	dbm.DB
	fail func(error)

	mu     sync.RWMutex
	closed bool
}

func (db *guardedDB) Get(key []byte) ([]byte, error) {
	db.mu.RLock()
	defer db.mu.RUnlock()
	if db.closed {
		return nil, nil
	}
	value, err := db.DB.Get(key)
	if err != nil {
		db.fail(fmt.Errorf("read the block store: %w", err))
	}
	return value, nil
}

func (db *guardedDB) Close() error {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.closed = true
	return db.DB.Close()
}

const (
	// stateEvery is how many blocks are applied again after a crash, at most.
	stateEvery = 32
	// stateKey is where CometBFT's own store reads the state.
	stateKey = "stateKey"
)

// stateStore keeps CometBFT's state in memory, and tells the chain of each new one. The state
// follows from the blocks, so it is written only now and then, and synced with the next block.
type stateStore struct {
	sm.Store
	db     dbm.DB
	saving func(sm.State) error
	last   atomic.Pointer[sm.State]
}

func (s *stateStore) Load() (sm.State, error) {
	if last := s.last.Load(); last != nil {
		return last.Copy(), nil
	}
	return s.Store.Load()
}

func (s *stateStore) Save(state sm.State) error {
	state.LastHeightValidatorsChanged = state.LastBlockHeight + 2 // as in the checkpoints of every build
	if err := s.saving(state); err != nil {
		return err
	}
	// Blocks before a checkpoint may be pruned, so the stored state must not be older.
	if old := s.last.Swap(&state); old == nil || state.LastBlockHeight%stateEvery == 0 || !bytes.Equal(old.AppHash, state.AppHash) {
		return s.flush()
	}
	return nil
}

func (s *stateStore) flush() error {
	if last := s.last.Load(); last != nil {
		return s.db.Set([]byte(stateKey), last.Bytes())
	}
	return nil
}

// LoadValidators has only the validators of the last block. Consensus needs no others.
func (s *stateStore) LoadValidators(height int64) (*types.ValidatorSet, error) {
	state, err := s.Load()
	if err == nil && height != state.LastBlockHeight {
		err = sm.ErrNoValSetForHeight{Height: height}
	}
	return state.LastValidators, err
}

// PruneStates has nothing to do, because nothing is stored for each height.
func (*stateStore) PruneStates(_, _, _ int64) error { return nil }

// SaveFinalizeBlockResponse stores nothing. Only an application that can be
// ahead of the engine after a crash needs the response.
func (*stateStore) SaveFinalizeBlockResponse(int64, *abci.ResponseFinalizeBlock) error { return nil }
