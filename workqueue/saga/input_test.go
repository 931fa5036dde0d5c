package saga_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func requireInvalid(t *testing.T, err error, text string) {
	t.Helper()
	var invalid *saga.InvalidError
	require.ErrorAs(t, err, &invalid)
	require.ErrorIs(t, err, consensus.ErrInvalid)
	require.ErrorContains(t, err, text)
	require.NotContains(t, err.Error(), "\x1b")
}

func nothing[T any](context.Context, saga.Call, *T) error { return nil }

var badTexts = map[string]string{"": "is empty", "a\x1b[2J": "control characters", "\xff": "not UTF-8", strings.Repeat("x", 257): "257 bytes"}

func TestOpenRefusesWhatCannotWork(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		type step = saga.Step[int]
		good := step{Name: "a", Do: nothing[int]}
		refuses := func(text string, h saga.Host, name string, cfg saga.Config, steps ...step) {
			t.Helper()
			s, err := saga.Open(h, name, cfg, steps...)
			requireInvalid(t, err, text)
			require.Nil(t, s)
		}
		var none saga.Config
		for bad, text := range badTexts {
			refuses(text, n, bad, none, good)
			refuses(text, n, "s", none, good, step{Name: bad, Do: nothing[int]})
		}
		refuses("Host is nil", nil, "s", none, good)
		refuses("Host is nil", (*node.Node)(nil), "s", none, good)
		refuses("was started", new(node.Node), "s", none, good)
		refuses("has 0 steps", n, "s", none)
		refuses("has 65 steps", n, "s", none, make([]step, saga.MaxSteps+1)...)
		refuses(`step "a" is a duplicate`, n, "s", none, good, good)
		refuses(`step "b" has a nil Do`, n, "s", none, good, step{Name: "b", Undo: nothing[int]})
		refuses("negative Attempts", n, "s", none, step{Name: "a", Do: nothing[int], Attempts: -1})
		refuses(`Timeout of step "a" is negative`, n, "s", none, step{Name: "a", Do: nothing[int], Timeout: -1})
		refuses("Retain is negative", n, "s", saga.Config{Retain: -1}, good)
		refuses("Lease", n, "s", saga.Config{Lease: time.Millisecond}, good)

		type withChannel struct{ C chan int }
		_, err := saga.Open(n, "s", none, saga.Step[withChannel]{Name: "a", Do: nothing[withChannel]})
		requireInvalid(t, err, "the state's type")
	})
}

type brokenMarshaler struct{ panics bool }

func (m brokenMarshaler) MarshalBinary() ([]byte, error) {
	if m.panics {
		panic("boom")
	}
	return nil, errors.New("no binary form")
}

func TestStartRefusesABadIDOrStateAndStoresNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		type state struct{ V any }
		ctx := t.Context()
		s := serve(t, n, saga.Step[state]{Name: "a", Do: nothing[state]})
		for bad, text := range badTexts {
			requireInvalid(t, s.Start(ctx, bad, state{}), text)
			requireInvalid(t, s.Abort(ctx, bad, ""), text)
			requireInvalid(t, s.Redrive(ctx, bad), text)
			_, err := s.Wait(ctx, bad)
			requireInvalid(t, err, text)
		}
		requireInvalid(t, s.Start(ctx, "o1", state{make([]byte, saga.MaxState)}), "at most 65536")
		requireInvalid(t, s.Start(ctx, "o1", state{func() {}}), "cannot be encoded")
		requireInvalid(t, s.Start(ctx, "o1", state{brokenMarshaler{}}), "no binary form")
		requireInvalid(t, s.Start(ctx, "o1", state{brokenMarshaler{panics: true}}), "boom")
		for e, err := range n.KV(saga.Prefix).Scan(ctx, "") {
			require.NoError(t, err)
			require.Contains(t, e.Key, "/workers/", "a run was stored")
		}
	})
}

func TestARunAtEveryLimitWorks(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		steps := make([]saga.Step[string], saga.MaxSteps)
		for i := range steps {
			steps[i] = saga.Step[string]{Name: fmt.Sprintf("%0*d", saga.MaxName, i), Do: nothing[string]}
		}
		s, err := saga.Open(n, strings.Repeat("/", saga.MaxName), saga.Config{}, steps...)
		require.NoError(t, err)
		handle(t, s, 1)
		state := strings.Repeat("x", saga.MaxState-3)
		run := execute(t, s, strings.Repeat("é", saga.MaxID/2), state)
		require.Equal(t, saga.Done, run.Status)
		require.Equal(t, state, run.State)
	})
}
