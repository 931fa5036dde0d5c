package kv

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv/internal/itemtree"
	"github.com/clatter-go/clatter/internal/display"
)

// staleAfter is how long a view counts as current after a Synced, which comes every 2 s.
const staleAfter = 5 * time.Second

// View is a copy of the keys under a prefix that a watch keeps current, through leader changes,
// outages and restores. Reading it takes no lock and no network call, and works without a quorum.
// It follows the cluster with a short delay, so a read right after a write may not show that write.
// Its methods may be called from any goroutine.
type View[T any] struct {
	current atomic.Pointer[Snapshot[T]]
	stop    context.CancelCauseFunc
	loaded  chan struct{} // closed with the first snapshot
	done    chan struct{} // closed when the watch has ended

	mu     sync.Mutex // guards what follows, and changes of current
	synced time.Time  // of the last Synced
	err    error      // why the watch ended
}

// View loads the keys that begin with prefix and keeps them current until [View.Close] is called
// or the node closes. ctx limits only the loading. A view counts as one watch.
func (k *KV) View(ctx context.Context, prefix string) (*View[[]byte], error) {
	return openView(ctx, k, prefix, func(e Entry) ([]byte, error) { return e.Value, nil })
}

// View is [KV.View] with decoded values. A value that is not a T is an error of its key alone.
func (m Map[T]) View(ctx context.Context, prefix string) (*View[T], error) {
	return openView(ctx, m.kv, prefix, m.Decode)
}

func openView[T any](ctx context.Context, k *KV, prefix string, decode func(Entry) (T, error)) (*View[T], error) {
	life, stop := context.WithCancelCause(context.Background())
	v := &View[T]{stop: stop, loaded: make(chan struct{}), done: make(chan struct{})}
	v.current.Store(&Snapshot[T]{Stale: true, replaced: make(chan struct{})})
	go v.follow(k.Watch(life, prefix, Resync()), decode)
	select {
	case <-v.loaded:
		return v, nil
	case <-v.done:
		v.Close()
		return nil, v.Err()
	case <-ctx.Done():
		v.Close()
		if err := v.Err(); errors.Is(err, consensus.ErrInvalid) {
			return nil, err
		}
		return nil, fmt.Errorf("view %s: %w", display.Quote(prefix), k.keeper.Unserved(ctx))
	}
}

// follow collects the changes of a watch, and publishes them after each transaction.
func (v *View[T]) follow(changes iter.Seq2[Change, error], decode func(Entry) (T, error)) {
	defer close(v.done)
	silence := time.AfterFunc(staleAfter, v.expire)
	defer silence.Stop()

	pending, loaded := map[string]*itemtree.Item[T]{}, false
	for c, err := range changes {
		if err != nil {
			v.end(err)
			return
		}

		switch c.Kind {
		case Init, Put:
			it := &itemtree.Item[T]{Key: c.Entry.Key, Rev: uint64(c.Entry.Rev)}
			if value, err := decode(c.Entry); err != nil {
				it.Err = err
			} else {
				it.Value = value
			}
			pending[it.Key] = it
		case Delete:
			pending[c.Entry.Key] = nil
		}

		// The changes of a resync have no revision, so they are published at the Synced that follows, which has one.
		if c.Kind != Synced && (!c.Last || c.Resynced) {
			continue
		}

		v.publish(pending, c)
		pending = map[string]*itemtree.Item[T]{}
		if c.Kind == Synced {
			silence.Reset(staleAfter)
		}
		if !loaded {
			loaded = true
			close(v.loaded)
		}
	}
}

// publish makes a new snapshot if there are changes, or if c confirms a stale view.
func (v *View[T]) publish(changes map[string]*itemtree.Item[T], c Change) {
	v.mu.Lock()
	defer v.mu.Unlock()
	was := v.current.Load()
	stale := was.Stale
	if c.Kind == Synced {
		v.synced, stale = time.Now(), false
	}
	if len(changes) > 0 || stale != was.Stale {
		v.replace(Snapshot[T]{Rev: c.Rev, Stale: stale, items: was.items.With(changes)})
	}
}

// expire marks the view as stale unless a Synced has come in time.
func (v *View[T]) expire() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := *v.current.Load(); !s.Stale && time.Since(v.synced) >= staleAfter {
		s.Stale = true
		v.replace(s)
	}
}

func (v *View[T]) end(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := *v.current.Load()
	v.err, s.Stale = err, true
	v.replace(s)
}

// replace publishes a snapshot. v.mu is held.
func (v *View[T]) replace(s Snapshot[T]) {
	s.replaced = make(chan struct{})
	close(v.current.Swap(&s).replaced)
}

// Snapshot returns the current content. Use it to read several keys at one revision.
func (v *View[T]) Snapshot() Snapshot[T] { return *v.current.Load() }

// Get is [Snapshot.Get] on the current content.
func (v *View[T]) Get(key string) (T, Rev, error) { return v.Snapshot().Get(key) }

// Age returns how long ago a node in touch with the leader last confirmed the view. That happens
// about every 2 s.
func (v *View[T]) Age() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Since(v.synced)
}

// Updates yields the current snapshot, and a new one whenever the content or [Snapshot].Stale changes.
// A slow consumer skips to the newest. The last pair carries the cause of ctx, or [View.Err].
func (v *View[T]) Updates(ctx context.Context) iter.Seq2[Snapshot[T], error] {
	return func(yield func(Snapshot[T], error) bool) {
		for {
			s := v.Snapshot()
			err := context.Cause(ctx)
			if err == nil {
				err = v.Err()
			}
			if !yield(s, err) || err != nil {
				return
			}
			select {
			case <-s.replaced:
			case <-ctx.Done():
			}
		}
	}
}

// Err returns nil while the view is being updated, and [consensus.ErrClosed] once it or its node
// is closed.
func (v *View[T]) Err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.err
}

// Close stops the updates. The last content stays readable.
func (v *View[T]) Close() {
	v.stop(consensus.ErrClosed)
	<-v.done
}
