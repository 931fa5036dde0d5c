package main

import (
	"context"
	"crypto/rand"
	"errors"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/telemetry/deathlog"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestTheAdviceForAStuckRunWorksInAShell(t *testing.T) {
	t.Parallel()
	c, ctx, name := shared(t), t.Context(), "-my $orders/"+rand.Text()
	var failed atomic.Bool
	s, err := saga.Open(c.node(t), name, saga.Config{},
		saga.Step[int]{Name: "ship", Final: true, Attempts: 1, Do: func(context.Context, saga.Call, *int) error {
			if failed.Swap(true) {
				return nil
			}
			return errors.New("carrier down")
		}})
	require.NoError(t, err)
	var worker sync.WaitGroup
	t.Cleanup(worker.Wait)
	worker.Go(func() { assert.NoError(t, s.Handle(ctx, workqueue.Workers{})) })

	require.NoError(t, s.Start(ctx, "o1", 0))
	run, err := s.Wait(ctx, "o1")
	require.NoError(t, err)
	require.Equal(t, saga.Stuck, run.Status)

	advice, _ := deathlog.SagaAdvice(saga.Prefix + name)
	require.Contains(t, c.fails(t, exitUsage, "tasks", "redrive", saga.Prefix+name, "--all"), advice)
	_, args, _ := strings.Cut(advice, ": clatter ")
	pasted := exec.CommandContext(ctx, "sh", "-c", `"$0" `+args, binary)
	pasted.Env = c.command().Env
	out, err := pasted.CombinedOutput()
	require.NoError(t, err, "%s", out)

	run, err = s.Wait(ctx, "o1")
	require.NoError(t, err)
	require.Equal(t, saga.Done, run.Status)
}
