package saga_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

var errDown = errors.New("service down")

// inBubble runs fn in fake time with one node.
func inBubble(t *testing.T, fn func(t *testing.T, n *node.Node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { fn(t, nodetest.Single(t)) })
}

func open[T any](t testing.TB, n *node.Node, steps ...saga.Step[T]) *saga.Saga[T] {
	t.Helper()
	s, err := saga.Open(n, "orders", saga.Config{Lease: 3 * time.Second}, steps...)
	require.NoError(t, err)
	return s
}

// handle works on s until stop is called or the test ends.
func handle[T any](t testing.TB, s *saga.Saga[T], workers int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.Handle(ctx, workqueue.Workers{N: workers}); err != nil && !errors.Is(err, consensus.ErrClosed) {
			t.Errorf("Handle: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func serve[T any](t testing.TB, n *node.Node, steps ...saga.Step[T]) *saga.Saga[T] {
	t.Helper()
	s := open(t, n, steps...)
	handle(t, s, 4)
	return s
}

func wait[T any](t testing.TB, s *saga.Saga[T], id string) saga.Run[T] {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	run, err := s.Wait(ctx, id)
	require.NoError(t, err)
	return run
}

func execute[T any](t testing.TB, s *saga.Saga[T], id string, state T) saga.Run[T] {
	t.Helper()
	require.NoError(t, s.Start(t.Context(), id, state))
	return wait(t, s, id)
}

func unfinished[T any](t testing.TB, s *saga.Saga[T]) (runs []saga.Run[T]) {
	t.Helper()
	for run, err := range s.List(t.Context()) {
		require.NoError(t, err)
		runs = append(runs, run)
	}
	return runs
}

// label is "a" for the Do of step a, and "-a" for its Undo.
func label(step string, c saga.Call) string {
	if c.Undo {
		return "-" + step
	}
	return step
}

// script makes steps that append their labels to the state and to a log.
type script struct {
	mu    sync.Mutex
	log   []string
	hooks map[string]hook
}

// hook decides the result of a call, after the call has changed the state.
type hook func(ctx context.Context, c saga.Call, state *string) error

func returns(err error) hook { return func(context.Context, saga.Call, *string) error { return err } }

// gate returns a hook that reports its call and then waits for release or the end of its context.
func gate() (h hook, entered, release chan struct{}) {
	entered, release = make(chan struct{}, 16), make(chan struct{})
	return func(ctx context.Context, _ saga.Call, _ *string) error {
		entered <- struct{}{}
		select {
		case <-release:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, entered, release
}

func (s *script) on(label string, h hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hooks == nil {
		s.hooks = map[string]hook{}
	}
	s.hooks[label] = h
}

// steps makes a step of each letter, with two attempts. The step F is final, and n has no Undo.
func (s *script) steps(letters string) (steps []saga.Step[string]) {
	for _, letter := range letters {
		step := saga.Step[string]{Name: string(letter), Attempts: 2, Final: letter == 'F'}
		step.Do = func(ctx context.Context, c saga.Call, state *string) error {
			name := label(step.Name, c)
			*state += name
			s.mu.Lock()
			s.log = append(s.log, name)
			h := s.hooks[name]
			s.mu.Unlock()
			if h == nil {
				return nil
			}
			return h(ctx, c, state)
		}
		if letter != 'n' {
			step.Undo = step.Do
		}
		steps = append(steps, step)
	}
	return steps
}

func (s *script) calls() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.log)
}
