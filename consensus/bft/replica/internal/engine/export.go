package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/cometbft/cometbft/store"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// Export returns the state of a stopped replica after a block, or after its last one if height is 0.
func Export(ctx context.Context, path string, height uint64) (file []byte, err error) {
	dir, err := datadir.OpenToExport(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	state, err := storedState(dir, height)
	if err != nil {
		return nil, err
	}
	if height == 0 || state.Height() < height {
		err = catch(func() error { return replay(ctx, dir, state, height) })
	}
	switch {
	case err != nil && state.Height() > 0 && ctx.Err() == nil && !errors.Is(err, datadir.ErrCorrupt):
		return nil, fmt.Errorf("%w; export from another replica, or ask for height %d", err, state.Height())
	case err != nil:
		return nil, err
	}
	return encodeExport(state.Checkpoint(), time.Now()), nil
}

// storedState returns the newest intact checkpoint up to a height, or else the initial state.
func storedState(dir *datadir.Dir, height uint64) (*app.App, error) {
	for _, cp := range slices.Backward(dir.Checkpoints()) {
		header, _, err := decodeCheckpoint(cp, chainID(dir.First))
		if err != nil || (height != 0 && uint64(cp.Height) > height) {
			continue
		}
		file, err := dir.OpenState(cp.Height)
		if err != nil {
			return nil, err
		}
		state, err := io.ReadAll(file)
		if err := errors.Join(err, file.Close()); err != nil {
			return nil, err
		}
		if sum := [sha256.Size]byte(header.AppHash); sha256.Sum256(state) == sum {
			return app.FromCheckpoint(state, sum)
		}
	}
	origin, err := dir.Origin()
	switch {
	case err != nil:
		return nil, err
	case origin != nil:
		return app.FromCheckpoint(origin, sha256.Sum256(origin))
	}
	return app.New(dir.First)
}

// replay applies the stored blocks up to a height, or all of them.
func replay(ctx context.Context, dir *datadir.Dir, state *app.App, height uint64) (err error) {
	if _, err := os.Stat(dir.Path(blocksDir)); err != nil {
		return err
	}

	db, err := openBlockDB(dir.Path(blocksDir), func(error) {}) // only a compaction writes, and the export does not need it
	if err != nil {
		return fmt.Errorf("open the block store: %w", err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	blocks := store.NewBlockStore(db)
	if height == 0 {
		height = uint64(max(blocks.Height(), 1))
	}

	var confirmed []byte
	for state.Height() < height && ctx.Err() == nil {
		next := state.Height() + 1
		block := blocks.LoadBlock(int64(next))
		if block == nil {
			return fmt.Errorf("block %d is not stored; the directory has blocks %d to %d", next, blocks.Base(), blocks.Height())
		}

		// Where the hash in the blocks changes, it is that of the state before the block.
		if !bytes.Equal(block.AppHash, confirmed) {
			if sum := sha256.Sum256(state.Checkpoint()); !bytes.Equal(block.AppHash, sum[:]) {
				return fmt.Errorf(
					"%w: the state before block %d is not the one that the cluster agreed on; export from another replica",
					datadir.ErrCorrupt, next)
			}
			confirmed = block.AppHash
		}

		if out := state.Apply(block.Txs.ToSliceOfBytes(), func(s *wire.Signed) bool { return s.Verify(dir.First.Name) }); out.Rules > app.NewestRules {
			return ErrNewerRules
		}
	}

	return ctx.Err()
}
