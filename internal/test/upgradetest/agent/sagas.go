//go:build upgrade && !release1

package main

import (
	"context"
	"fmt"
	"log"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// sagaCommand runs "VERB:RUN" on a saga of two steps, and describes the run.
func sagaCommand(ctx context.Context, n *node.Node, arg string) (string, error) {
	call := func(_ context.Context, c saga.Call, trail *string) error {
		*trail += map[bool]string{false: "+", true: "-"}[c.Undo]
		return nil
	}
	s, err := saga.Open(n, "approvals", saga.Config{},
		saga.Step[string]{Name: "reserve", Do: call, Undo: call},
		withSignal(saga.Step[string]{Name: "approve", Do: call}),
	)
	if err != nil {
		return "", err
	}

	verb, id, _ := strings.Cut(arg, ":")
	switch verb {
	case "work":
		go func() { log.Print(s.Handle(context.WithoutCancel(ctx), workqueue.Workers{})) }()
		return "null", nil
	case "start":
		err = s.Start(ctx, id, "")
	case "signal":
		err = sendSignal(ctx, s, id)
	case "abort":
		err = s.Abort(ctx, id, "")
	case "wait":
		_, err = s.Wait(ctx, id)
	}
	if err != nil {
		return "", err
	}

	run, err := s.Get(ctx, id)
	return fmt.Sprintf("%q", fmt.Sprintf("%v [%s] %s", run.Status, run.State, run.Err)), err
}
