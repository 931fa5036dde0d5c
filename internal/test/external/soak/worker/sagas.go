//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// sagaPeriod is how long all nodes start the same run.
const sagaPeriod = 4 * time.Second

type sagaState struct {
	Run   int64
	Trail string
}

func startSagas(ctx context.Context, w *worker) error {
	s, err := saga.Open(w.node, "soak", saga.Config{Retain: 30 * 24 * time.Hour}, sagaStep("a"), sagaStep("b"), sagaStep("c"))
	if err != nil {
		return err
	}
	w.serve(ctx, "Handle of the saga", func() error { return s.Handle(ctx, workqueue.Workers{N: 2}) })
	w.write(ctx, 6*time.Second, func(ctx context.Context) {
		call := begin(event.Event{Kind: event.SagaStart, N: period(sagaPeriod)})
		err := s.Start(ctx, fmt.Sprint(call.N), sagaState{Run: call.N})
		finish(call, err)
		if err == nil {
			finish(awaitSaga(ctx, s, call.N))
		}
	})
	w.finals = append(w.finals, func(ctx context.Context) error {
		for n := range period(sagaPeriod) + 1 {
			switch e, err := awaitSaga(ctx, s, n); {
			case err == nil:
				record(e)
			case !errors.Is(err, saga.ErrNotFound):
				return err
			}
		}
		return nil
	})
	return nil
}

func awaitSaga(ctx context.Context, s *saga.Saga[sagaState], n int64) (event.Event, error) {
	start := now()
	run, err := s.Wait(ctx, fmt.Sprint(n))
	return event.Event{Kind: event.SagaEnd, Start: start, N: n, Key: run.Status.String(), Value: run.State.Trail, Err: run.Err}, err
}

func sagaStep(name string) saga.Step[sagaState] {
	call := func(ctx context.Context, c saga.Call, state *sagaState) error {
		letter := name
		if c.Undo {
			letter = strings.ToUpper(name)
		}
		record(event.Event{Kind: event.SagaCall, N: state.Run, Key: letter, Value: state.Trail})
		state.Trail += letter // an error must drop this change
		switch {
		case !sleep(ctx, rand.N(500*time.Millisecond)):
			return ctx.Err()
		case letter == "c" && event.SagaFails(state.Run):
			return saga.Fail(errPlanned)
		case c.Attempt == 1 && rand.N(20) == 0:
			return errPlanned
		}
		return nil
	}
	return saga.Step[sagaState]{Name: name, Do: call, Undo: call}
}
