package main

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestSagasAreListedShownRedrivenAndAborted(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	type order struct{ Item string }
	c := shared(t)
	name := "orders/" + rand.Text()
	var repaired atomic.Bool
	s, err := saga.Open(c.node(t), name, saga.Config{},
		saga.Step[order]{Name: "reserve", Attempts: 1000, Do: func(_ context.Context, _ saga.Call, o *order) error {
			if o.Item == "none" {
				return errors.New("sold out")
			}
			return nil
		}},
		saga.Step[order]{Name: "ship", Final: true, Attempts: 1, Do: func(context.Context, saga.Call, *order) error {
			if repaired.Load() {
				return nil
			}
			return errors.New("carrier \x1b[2Jdown")
		}})
	require.NoError(t, err)
	var worker sync.WaitGroup
	t.Cleanup(worker.Wait)
	worker.Go(func() { assert.NoError(t, s.Handle(t.Context(), workqueue.Workers{})) })
	end := func(id string) saga.Run[order] {
		run, err := s.Wait(t.Context(), id)
		require.NoError(t, err)
		return run
	}
	require.NoError(t, s.Start(t.Context(), "o1", order{"none"}))
	require.NoError(t, s.Start(t.Context(), "o2", order{"mug"}))
	require.Equal(t, saga.Stuck, end("o2").Status)

	require.Regexp(t, name+` +\d +1 +1\n`, c.ok(t, "sagas", "list"))
	stuck := c.ok(t, "sagas", "list", name, "--stuck")
	require.Regexp(t, `o2 +stuck +ship .*carrier \\x1b\[2Jdown\n`, stuck)
	require.NotContains(t, stuck, "o1")
	var page struct {
		Runs []saga.RunInfo
		Next string
	}
	c.json(t, &page, "sagas", "list", name, "--limit", "1")
	require.Len(t, page.Runs, 1)
	require.Equal(t, "o1", page.Next)
	require.Equal(t, saga.Running, page.Runs[0].Status)
	require.Regexp(t, `State +\{"Item":"mug"\}`, c.ok(t, "sagas", "show", name, "o2"))

	c.fails(t, exitNotFound, "sagas", "list", name+"x")
	c.fails(t, exitNotFound, "sagas", "show", name, "o3")
	c.fails(t, exitUsage, "sagas", "list", "--stuck")
	c.fails(t, exitConflict, "sagas", "redrive", name, "o1")
	require.Contains(t, c.fails(t, exitConflict, "sagas", "abort", name, "o2"), "may have begun")
	require.Contains(t, c.fails(t, exitUsage, "sagas", "abort", name, "o1"), "--yes")

	require.NoError(t, s.Start(t.Context(), "o4", order{"cup"}))
	require.Equal(t, saga.Stuck, end("o4").Status)
	c.fails(t, exitConflict, "sagas", "discard", name, "o1")
	require.Contains(t, c.fails(t, exitUsage, "sagas", "discard", name, "o4"), "--yes")
	c.ok(t, "sagas", "discard", name, "o4", "--yes")
	c.fails(t, exitNotFound, "sagas", "show", name, "o4")
	require.Contains(t, c.fails(t, exitNotFound, "sagas", "discard", name+"x", "o4"), "the saga is unknown")

	repaired.Store(true)
	c.ok(t, "sagas", "redrive", name, "o2")
	require.Equal(t, saga.Done, end("o2").Status)
	c.ok(t, "sagas", "abort", name, "o1", "--yes", "--reason", "no stock")
	require.Equal(t, "aborted: no stock", end("o1").Err)
}

func TestTheRunsOfASagaWithoutWorkersAreReportedAndCanBeDiscarded(t *testing.T) {
	t.Parallel()
	c := shared(t)
	name := "ordres/" + rand.Text()
	s, err := saga.Open(c.node(t), name, saga.Config{}, saga.Step[int]{Name: "a", Do: func(context.Context, saga.Call, *int) error { return nil }})
	require.NoError(t, err)
	require.NoError(t, s.Start(t.Context(), "o1", 0))
	require.Contains(t, c.run(t, "sagas", "list", name, "--stuck").stderr, "has no worker")
	c.ok(t, "sagas", "discard", name, "o1", "--yes")
	_, err = s.Get(t.Context(), "o1")
	require.ErrorIs(t, err, saga.ErrNotFound)
}

func TestSagaRunsAreSignaledSkippedForcedBackAndRedrivenTogether(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	name := "orders/" + rand.Text()
	fail := func(_ context.Context, c saga.Call, state *string) error {
		if *state = c.Signal; !c.Signaled {
			return errors.New("down")
		}
		return nil
	}
	s, err := saga.Open(c.node(t), name, saga.Config{},
		saga.Step[string]{Name: "approve", Signal: saga.SignalRequired, Attempts: 1, Do: fail, Undo: fail},
		saga.Step[string]{Name: "ship", Final: true, Attempts: 1, Do: fail})
	require.NoError(t, err)
	var worker sync.WaitGroup
	t.Cleanup(worker.Wait)
	worker.Go(func() { assert.NoError(t, s.Handle(t.Context(), workqueue.Workers{})) })
	ends := func(id string, want saga.Status) {
		t.Helper()
		run, err := s.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, want, run.Status)
		require.Equal(t, "yes", run.State)
	}
	require.NoError(t, errors.Join(s.Start(t.Context(), "o1", ""), s.Start(t.Context(), "o2", ""), s.Signal(t.Context(), "o2", "approve", "yes")))
	require.Regexp(t, `Waits for +a signal`, c.ok(t, "sagas", "show", name, "o1"))
	c.ok(t, "sagas", "signal", name, "o1", "approve", "yes")
	c.fails(t, exitConflict, "sagas", "signal", name, "o1", "approve", "no")
	ends("o1", saga.Stuck)
	ends("o2", saga.Stuck)

	c.fails(t, exitUsage, "sagas", "redrive", name)
	require.Contains(t, c.ok(t, "sagas", "redrive", name, "--all"), "redrove 2 runs")
	ends("o1", saga.Stuck)
	ends("o2", saga.Stuck)

	require.Contains(t, c.fails(t, exitUsage, "sagas", "skip", name, "o1", "ship"), "--yes")
	c.ok(t, "sagas", "skip", name, "o1", "ship", "--yes")
	ends("o1", saga.Done)
	require.Contains(t, c.fails(t, exitUsage, "sagas", "abort", name, "o2", "--force"), "--yes")
	c.ok(t, "sagas", "abort", name, "o2", "--force", "--yes")
	ends("o2", saga.Stuck)
	require.Contains(t, c.ok(t, "sagas", "skip", name, "o2", "approve", "--yes"), "the Undo of step")
	ends("o2", saga.Undone)
}
