//go:build upgrade && release2

package main

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/workqueue/saga"
)

// The second release has sagas, but no signals.

func withSignal(step saga.Step[string]) saga.Step[string] { return step }

func sendSignal(context.Context, *saga.Saga[string], string) error { return errors.ErrUnsupported }
