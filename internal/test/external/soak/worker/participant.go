//go:build linux

package main

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// participant is a resource that all processes share. A branch is a symbolic link whose target is the
// transaction's name, in a directory named after its state. Each change is one atomic system call.
type participant string

var branchStates = []string{event.Prepared, event.Committed, event.RolledBack}

// participantDelay is the longest that a change takes. It lets faults fall between two branches.
const participantDelay = 500 * time.Millisecond

func (p participant) path(state string, id twophase.ID) string {
	return filepath.Join(*branches, string(p), state, string(id))
}

func (p participant) create() (err error) {
	for _, state := range branchStates {
		err = errors.Join(err, os.MkdirAll(p.path(state, ""), 0o755))
	}
	return err
}

func (p participant) prepare(ctx context.Context, id twophase.ID, name string) error {
	if !sleep(ctx, rand.N(participantDelay)) {
		return ctx.Err()
	}
	return os.Symlink(name, p.path(event.Prepared, id))
}

func (p participant) Commit(ctx context.Context, id twophase.ID) error {
	return p.move(ctx, id, event.Committed)
}

func (p participant) Rollback(ctx context.Context, id twophase.ID) error {
	return p.move(ctx, id, event.RolledBack)
}

func (p participant) Prepared(context.Context) ([]twophase.ID, error) { return p.list(event.Prepared) }

func (p participant) move(ctx context.Context, id twophase.ID, state string) error {
	if !sleep(ctx, rand.N(participantDelay)) {
		return ctx.Err()
	}
	if err := os.Rename(p.path(event.Prepared, id), p.path(state, id)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (p participant) list(state string) (ids []twophase.ID, err error) {
	entries, err := os.ReadDir(p.path(state, ""))
	for _, e := range entries {
		ids = append(ids, twophase.ID(e.Name()))
	}
	return ids, err
}

// report records the state of every branch.
func (p participant) report() error {
	for _, state := range branchStates {
		ids, err := p.list(state)
		if err != nil {
			return err
		}
		for _, id := range ids {
			name, err := os.Readlink(p.path(state, id))
			if err != nil {
				return err
			}
			record(event.Event{Kind: event.Branch, Key: string(p), ID: name, Value: state})
		}
	}
	return nil
}
