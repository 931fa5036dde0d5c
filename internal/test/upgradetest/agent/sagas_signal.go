//go:build upgrade && !release1 && !release2

package main

import (
	"context"

	"github.com/clatter-go/clatter/workqueue/saga"
)

func withSignal(step saga.Step[string]) saga.Step[string] {
	step.Signal = saga.SignalRequired
	return step
}

func sendSignal(ctx context.Context, s *saga.Saga[string], id string) error {
	return s.Signal(ctx, id, "approve", "yes")
}
