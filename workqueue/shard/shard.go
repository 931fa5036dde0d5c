package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/workqueue/internal/placement"
)

// Shard is a shard that this node owns.
type Shard struct {
	group   *Group
	name    string
	created kv.Rev // see state.created
	term    *term
	hold    *lock.Hold
}

// Name returns the shard's name. That of a numbered shard is its index in decimal.
func (s *Shard) Name() string { return s.name }

// Index returns the number of a numbered shard, or -1 for a named one.
func (s *Shard) Index() int {
	if s.term.count == 0 {
		return -1
	}
	return indexOf(s.name)
}

// Count returns the count of the group when this ownership began, or 0 for a named shard.
func (s *Shard) Count() int { return s.term.count }

// Owns reports whether a key belongs to the shard. Unlike [Group.Of], its answer does not change
// when the group is resized, so no two running shards own the same key.
func (s *Shard) Owns(key string) bool {
	if s.term.count == 0 {
		return key == s.name
	}
	return placement.Index(key, s.term.count) == s.Index()
}

// Token returns the fencing token, which is larger than that of all earlier owners of this shard and of each of its
// keys. Fence by key if the group may be resized. The tokens of two shards that run at the same time are not
// comparable.
func (s *Shard) Token() lock.Token { return s.hold.Token() + s.term.shift.Offset }

// Guard lets [kv.Guard] make a write depend on this ownership. In an orderly hand-over it holds
// until the function has returned.
func (s *Shard) Guard() consensus.Guard { return s.hold.Guard() }

// Checkpoint stores up to [MaxCheckpoint] bytes for later owners. To store a last one after the
// function's context has ended, pass a context from [context.WithoutCancel]; the call still ends with
// the lease. Errors: [lock.ErrStaleToken] if the ownership has ended, [ErrNotFound] if a named shard
// was removed, even if it has been added again, and those of [kv.KV.Put].
func (s *Shard) Checkpoint(ctx context.Context, data []byte) error {
	ctx, cancel := context.WithCancelCause(callctx.WithWorkHeadroom(ctx))
	defer cancel(nil)
	defer context.AfterFunc(s.term.session.Context(), func() { cancel(lock.ErrStaleToken) })()
	_, err := s.group.store.Txn(ctx, func(tx *kv.Tx) error {
		switch {
		case len(data) > MaxCheckpoint:
			return invalid("it has %d bytes, and may have %d", len(data), MaxCheckpoint)
		case lease.GuardOf(s.Guard()).Token == 0:
			return lock.ErrStaleToken
		case s.term.count == 0: // nothing would delete the checkpoint of a removed shard
			switch e, err := tx.Get(shardDir + s.name); {
			case errors.Is(err, kv.ErrNotFound):
				return noShard(s.name)
			case err == nil && e.Created != s.created:
				restored, err := s.group.restoredSince(ctx, s.created)
				if restored {
					return lock.ErrStaleToken
				}
				return cmp.Or(err, noShard(s.name))
			}
		}
		tx.Put(checkpointDir+s.name, data, kv.Guard(s))
		return nil
	})
	return s.group.wrap(fmt.Sprintf("store the checkpoint of %s in", display.Quote(s.name)), err)
}

// restoredSince reports whether a backup was restored after a revision.
func (g *Group) restoredSince(ctx context.Context, rev kv.Rev) (bool, error) {
	era, _, err := lease.ReadEra(ctx, g.keeper, g.prefix+specKey)
	return err == nil && era.Follows(command.Rev(rev)), err
}

// LastCheckpoint returns what this owner or an earlier one stored last, or nil.
func (s *Shard) LastCheckpoint(ctx context.Context) ([]byte, error) {
	e, err := s.group.store.Get(ctx, checkpointDir+s.name)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, nil
	}
	return e.Value, s.group.wrap(fmt.Sprintf("read the checkpoint of %s in", display.Quote(s.name)), err)
}

type shardKey struct{}

// FromContext returns the shard of a function of [Group.Run] or a request of [Group.Handler], or nil.
func FromContext(ctx context.Context) *Shard {
	s, _ := ctx.Value(shardKey{}).(*Shard)
	return s
}
