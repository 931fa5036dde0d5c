package nodetest_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// peek asks through a node whether a session is open: by the list of all, and by its ephemeral key.
func (x *contest) peek(n *node.Node, id session.ID) {
	ctx, cancel := context.WithTimeout(x.Context(), 300*time.Millisecond)
	defer cancel()
	_, _ = x.log.Do(id.String(), ask{op: "listed"}, func() (told, error) {
		for s, err := range n.Admin().Sessions(ctx) {
			if err != nil || s.ID == id {
				return told{ok: true}, err
			}
		}
		return told{}, nil
	})
	_, _ = x.log.Do(id.String(), ask{op: "key"}, func() (told, error) {
		_, err := n.KV("").Get(ctx, id.String())
		if errors.Is(err, kv.ErrNotFound) {
			return told{}, nil
		}
		return told{ok: true}, err
	})
}

// A session ends at one moment for all, together with its key: after its owner has ceased to believe in
// it, and before Close says so.
//
// Seen to fail: with an owner that always believes, and with a Close that sends nothing.
func TestSessionsAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var callers sync.Map
	log := contend(t, 7, repeats(20, 600), func(x *contest, n *node.Node, rng *rand.Rand) {
		callers.Store(n, true)
		ctx, cancel := context.WithTimeout(x.Context(), 20*time.Second)
		defer cancel()
		s, err := n.Session(ctx, 3*time.Second)
		if err != nil {
			return
		}
		object := s.ID().String()
		if _, err := n.KV("").Put(ctx, object, nil, kv.Ephemeral(s)); err != nil {
			_ = s.Close(ctx)
			return
		}
		look := func() {
			for other := range callers.Range {
				x.peek(other.(*node.Node), s.ID())
			}
			x.call(object, ask{op: "has"}, func() (told, error) { return told{ok: s.Valid()}, nil })
		}
		// It may expire at any time from here on.
		x.call(object, ask{op: "end"}, func() (told, error) {
			for range rng.IntN(10) {
				x.dawdle(rng, 1500)
				look()
			}
			if s.Close(ctx) != nil {
				return told{}, consensus.ErrUnknown // it is left to expire
			}
			return told{}, nil
		})
		look()
	})
	require.NoError(t, history.Search(log, history.MaxSteps, true, func(open bool, a ask, got *told) (bool, bool) {
		switch a.op {
		case "end":
			return false, true
		case "has":
			return open, open || !got.ok
		}
		return open, got == nil || got.ok == open
	}))
}
