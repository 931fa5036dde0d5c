package clients

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestCancelledHandlerKeepsOrderKeyUntilItReturns(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a := limited(t), startAgent(t)
		n := join(t, a)
		p, _ := launch(t, l.program(t, readFile(t, "scenarios"+l.extension), nil, "http://"+a.API, "deploys="))
		q, err := workqueue.Open[string](n, "deploys", workqueue.Config{})
		require.NoError(t, err)
		id := startHanging(ctx, t, n, q, workqueue.OrderKey("prod"))
		next, err := q.Submit(ctx, "", workqueue.OrderKey("prod"))
		require.NoError(t, err)
		require.NoError(t, q.Cancel(ctx, id, "a test"))

		beyondLease, stop := context.WithTimeout(ctx, 6*time.Second)
		defer stop()
		_, err = q.Reserve(beyondLease, time.Minute)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		_, err = n.Counter("released").Add(ctx, 1)
		require.NoError(t, err)
		scenario{claim: "the next task runs", state: "done", result: "ok"}.requireEnd(ctx, t, q, next)
		require.NoError(t, p.Stop(syscall.SIGTERM))
	})
}
