package lock

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/hold"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lease"
)

// Hold is a lock that was granted.
type Hold struct {
	root  *hold.Hold
	done  atomic.Bool // Unlock was called
	inner *inner      // nil unless it is nested
}

// inner is what only a nested hold has, kept apart because there may be very many others.
type inner struct {
	ctx  context.Context
	end  context.CancelCauseFunc
	name string // which of the locks of root
}

// granted is what the cluster knows of the hold; nil if there is none, which it can say.
func (h *Hold) granted() *hold.Hold {
	if h == nil {
		return nil
	}
	return h.root
}

func (h *Hold) nested() bool { return h != nil && h.inner != nil }

func (h *Hold) unlocked() bool { return h != nil && h.done.Load() }

// nest makes a hold inside root, under the ctx of its Lock.
func nest(ctx context.Context, root *hold.Hold, name string) *Hold {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(root.Context(), func() { cancel(context.Cause(root.Context())) })
	end := func(cause error) { stop(); cancel(cause) }
	return &Hold{root: root, inner: &inner{ctx: ctx, end: end, name: name}}
}

// Context ends before a successor can exist, and with the hold. Its cause says
// why: [ErrLost], [ErrReleased], [ErrRevoked]. It carries the values of the ctx given to Lock,
// and marks calls made under it as made by this holder.
func (h *Hold) Context() context.Context {
	if h.nested() {
		return h.inner.ctx
	}
	return h.granted().Context()
}

// Token is the fencing token of the hold. A nested hold has that which the outer one has for
// its lock. A hold of several locks, or of permits, has several: it is 0 then, see [Hold.Tokens].
func (h *Hold) Token() Token {
	if h.nested() {
		return Token(h.granted().TokenOf(h.inner.name))
	}
	if h.granted().Grants() != nil {
		return 0
	}
	return Token(h.granted().Token())
}

// Tokens yields every name that the hold has, with its token. A permit of a semaphore has a
// number, which no other hold has at the same time: it is name#number, and its tokens grow.
// Resources keep the largest token for each of these names.
func (h *Hold) Tokens() iter.Seq2[string, Token] {
	return func(yield func(string, Token) bool) {
		switch {
		case h.granted() == nil:
			return
		case h.nested():
			yield(h.inner.name, h.Token())
			return
		case h.granted().Grants() == nil:
			yield(h.granted().Name(), h.Token())
			return
		}
		for _, g := range h.granted().Grants() {
			name := g.Name
			if h.granted().Permits() {
				name = fmt.Sprintf("%s#%d", g.Name, g.Slot)
			}
			if !yield(name, Token(g.Token)) {
				return
			}
		}
	}
}

// RevokeRequested is closed when somebody has asked for the lock back: who unlocks soon
// keeps its context until then. See [Mutex.Revoke].
func (h *Hold) RevokeRequested() <-chan struct{} { return h.granted().Requested() }

// Deadline is when the hold ends unless its session is renewed before; counted from
// the send of the last acknowledged renewal.
func (h *Hold) Deadline() time.Time { return h.granted().Deadline() }

// Valid reports whether the holder may still believe. It does no I/O; false is final.
func (h *Hold) Valid() bool {
	return !h.unlocked() && h.granted().Valid()
}

// Verify asks a quorum whether the hold is current: nil, [ErrLost], [ErrRevoked], or
// [ErrReleased] after Unlock; [consensus.ErrNoQuorum] when ctx ends first.
func (h *Hold) Verify(ctx context.Context) error {
	if h.unlocked() { // others that are nested with it may still have the lock
		return fmt.Errorf("verify %s: %w", display.Quote(h.granted().Name()), ErrReleased)
	}
	return h.granted().Verify(ctx)
}

// Guard makes a transaction of package kv depend on this hold. That of a hold that is not
// valid any more never holds, unless its node leaves or its session is closed: who is waited for then
// can still write down what it has done.
func (h *Hold) Guard() consensus.Guard {
	g := lease.GuardOf(h.granted().Guard())
	if h.unlocked() {
		g.Token = 0
	}
	return g.Public()
}

// Unlock ends the hold for its holder at once and then frees the lock. It may be
// repeated and never frees a later hold. For a lost hold it returns nil at once, and others may find
// the lock taken until the session has expired in the cluster too. If ctx ends before the cluster has answered, freeing goes on in
// the background and the error says so. Where holds are nested the lock is free when
// all of them are unlocked; the outer one's Context lasts until then. With [AsyncUnlock] or [Retain]
// it does not wait for the cluster.
func (h *Hold) Unlock(ctx context.Context) error {
	if h.granted() != nil && h.done.CompareAndSwap(false, true) {
		if h.nested() {
			h.inner.end(ErrReleased)
			h.granted().Unnest()
		} else {
			h.granted().GiveBack()
		}
	}
	return h.granted().Release(ctx)
}
