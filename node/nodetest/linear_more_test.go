package nodetest_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// pair is two locks as their callers may see them, who take one of them or both.
type pair struct {
	holder [2]int
	last   [2]lock.Token
}

func (p pair) step(a ask, got *told) (pair, bool) {
	refused := got != nil && !got.ok
	wanted := map[string][]int{"first": {0}, "second": {1}, "both": {0, 1}}[a.op]
	switch a.op {
	case "has":
		return p, refused || p.holder[0] == a.id || p.holder[1] == a.id
	case "free":
		for i, id := range p.holder {
			if id == a.id {
				p.holder[i] = 0
			}
		}
		return p, true
	}
	if refused { // who waits for both keeps others from the one that is free
		return p, p.holder != [2]int{}
	}
	for _, i := range wanted {
		if p.holder[i] != 0 {
			return p, false
		}
		p.holder[i], p.last[i] = a.id, p.last[i]+1
	}
	return p, len(wanted) > 1 || got == nil || got.token == p.last[wanted[0]]
}

// Seen to fail: with a LockAll that looks only whether the first of its locks is free.
func TestSeveralLocksAtOnceAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 5, repeats(60, 2000), func(x *contest, n *node.Node, rng *rand.Rand) {
		object, id := x.turn()
		names := []string{object + " first", object + " second"}
		what := []string{"first", "second", "both", "both"}[rng.IntN(4)]
		x.take(object, ask{what, id}, rng, func(ctx context.Context) (held, error) {
			switch what {
			case "first":
				return holding(n.Mutex(names[0]).Lock(ctx))
			case "second":
				return holding(n.Mutex(names[1]).TryLock(ctx))
			}
			return holding(n.LockAll(ctx, names))
		})
	})
	require.NoError(t, history.Search(log, history.MaxSteps, pair{}, pair.step))
}

// Seen to fail: with a fence that forgets every third token.
func TestTheFenceOfTheClusterIsLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 6, repeats(200, 4000), func(x *contest, n *node.Node, rng *rand.Rand) {
		object, id := x.turn()
		token := id + rng.IntN(4) // somebody is always a little late
		ctx, cancel := context.WithTimeout(x.Context(), 3*time.Second)
		defer cancel()
		x.call(object, ask{"admit", token}, func() (told, error) {
			err := n.Fence().Admit(ctx, object, lock.Token(token))
			if errors.Is(err, lock.ErrStaleToken) {
				return told{}, nil
			}
			return told{ok: true}, err
		})
	})
	require.NoError(t, history.Search(log, history.MaxSteps, 0, func(highest int, a ask, got *told) (int, bool) {
		if got != nil && !got.ok {
			return highest, a.id < highest
		}
		return max(highest, a.id), a.id >= highest
	}))
}
