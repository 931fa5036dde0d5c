package engine

import (
	"fmt"
	"sync"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	sm "github.com/cometbft/cometbft/state"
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

// unsyncedDB leaves the sync of its batches to the next block. It is for CometBFT's state, which
// follows from the blocks.
type unsyncedDB struct{ dbm.DB }

type unsyncedBatch struct{ dbm.Batch }

func (db unsyncedDB) NewBatch() dbm.Batch { return unsyncedBatch{db.DB.NewBatch()} }
func (b unsyncedBatch) WriteSync() error  { return b.Write() }

// stateStore tells the chain of each new state.
type stateStore struct {
	sm.Store
	saving func(sm.State) error
}

func (s stateStore) Save(state sm.State) error {
	// This stores the validators of every height. Otherwise each lookup replays
	// the proposer rotation for up to 100,000 heights.
	state.LastHeightValidatorsChanged = state.LastBlockHeight + 2
	if err := s.saving(state); err != nil {
		return err
	}
	return s.Store.Save(state)
}

// SaveFinalizeBlockResponse stores nothing. Only an application that can be
// ahead of the engine after a crash needs the response.
func (stateStore) SaveFinalizeBlockResponse(int64, *abci.ResponseFinalizeBlock) error { return nil }
