package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

type runFunc = func(context.Context, *node.Node) error

func onMemnet(t *testing.T) (context.Context, node.Config) {
	t.Helper()
	network := memnet.New(1)
	return seam.With(t.Context(), seam.Env{Listen: func(addr string) (net.PacketConn, error) { return network.Listen(addr) }}),
		node.Config{Listen: "127.0.0.1:7001", Logger: slog.New(slog.DiscardHandler)}
}

func untilStopped(ctx context.Context, _ *node.Node) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestRunHandsOverALongTaskWithinItsBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cfg := onMemnet(t)
		other, err := node.Start(ctx, cfg)
		require.NoError(t, err)
		defer func() { require.NoError(t, other.Close()) }()
		q, err := workqueue.Open[int](other, "q", workqueue.Config{MaxAttempts: 1})
		require.NoError(t, err)
		_, err = q.Submit(ctx, 1)
		require.NoError(t, err)

		cfg.Listen, cfg.Join = "127.0.0.1:7002", []string{other.Addr()}
		signals := make(chan os.Signal, 1)
		var signalled time.Time
		work := func(ctx context.Context, n *node.Node) error {
			q, err := workqueue.Open[int](n, "q", workqueue.Config{MaxAttempts: 1})
			if err != nil {
				return err
			}
			return q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[int]) error {
				signalled = time.Now()
				signals <- syscall.SIGTERM
				return untilStopped(ctx, n)
			}, workqueue.Workers{Drain: time.Hour})
		}
		lateWrite := func(ctx context.Context, n *node.Node) error {
			<-ctx.Done()
			time.Sleep(9 * time.Second)
			_, err := n.Counter("c").Add(context.WithoutCancel(ctx), 1)
			return err
		}
		setUp := func(context.Context, *node.Node) error { return nil }
		require.NoError(t, node.RunUntil(ctx, signals, cfg, []runFunc{setUp, work, lateWrite}))
		require.WithinRange(t, time.Now(), signalled.Add(17*time.Second), signalled.Add(25*time.Second))

		stats, err := q.Stats(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 1, stats.Ready)
		count, err := other.Counter("c").Add(ctx, 1)
		require.NoError(t, err)
		require.EqualValues(t, 2, count)
	})
}

func TestRunStopsAllFunctionsWhenOneFails(t *testing.T) {
	t.Parallel()
	for want, fn := range map[string]runFunc{
		"^no database$":           func(context.Context, *node.Node) error { return errors.New("no database") },
		"^context canceled$":      func(context.Context, *node.Node) error { return context.Canceled },
		"function 2: panic: bug":  func(context.Context, *node.Node) error { panic("bug") },
		"function 2 called runti": func(context.Context, *node.Node) error { runtime.Goexit(); return nil },
		"function 2 is nil":       nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cfg := onMemnet(t)
			require.Regexp(t, want, node.RunUntil(ctx, nil, cfg, []runFunc{untilStopped, fn}))
		})
	}
}

func TestRunKeepsAFailureThatIsJoinedToTheStop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ returned, want error }{
		{errors.Join(context.Canceled, io.ErrShortWrite), io.ErrShortWrite},
		{fmt.Errorf("flush: %w", errors.Join(io.ErrShortWrite, context.Canceled)), io.ErrShortWrite},
		{errors.Join(context.Canceled, consensus.ErrClosed), nil},
		{fmt.Errorf("%w: %w", consensus.ErrNoQuorum, context.Canceled), nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cfg := onMemnet(t)
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			fn := func(context.Context, *node.Node) error { stop(); return c.returned }
			require.ErrorIs(t, node.RunUntil(ctx, nil, cfg, []runFunc{fn}), c.want)
		})
	}
}

func TestRunReportsWorkThatMissedItsDeadline(t *testing.T) {
	t.Parallel()
	awaitTask := func(cfg workqueue.Config) runFunc {
		return func(ctx context.Context, n *node.Node) error {
			q, err := workqueue.Open[int](n, "q", cfg)
			if err != nil {
				return err
			}
			id, err := q.Submit(ctx, 1)
			if err == nil {
				_, err = q.Wait(ctx, id)
			}
			return err
		}
	}
	lockTwice := func(ctx context.Context, n *node.Node) (err error) {
		for range 2 {
			_, err = n.Mutex("m").Lock(ctx)
		}
		return err
	}
	bare := func(ctx context.Context, _ *node.Node) error { <-ctx.Done(); return ctx.Err() }
	closed := func(ctx context.Context, n *node.Node) error { return errors.Join(bare(ctx, n), http.ErrServerClosed) }
	for name, c := range map[string]struct {
		fn          runFunc
		down, fails bool
	}{
		"no quorum":           {fn: awaitTask(workqueue.Config{}), down: true, fails: true},
		"no worker":           {fn: awaitTask(workqueue.Config{}), fails: true},
		"a taken lock":        {fn: lockTwice, fails: true},
		"the context's error": {fn: bare},
		"the context's cause": {fn: untilStopped},
		"a closed server":     {fn: closed},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cfg := onMemnet(t)
			if c.down {
				cfg.NonVoter, cfg.Join = true, []string{"127.0.0.1:7002"}
			}
			ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Second, errors.New("time is up"))
			defer cancel()
			err := node.RunUntil(ctx, nil, cfg, []runFunc{c.fn})
			require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
		})
	}
}

func TestRunEndsWhenTheProgramIsDone(t *testing.T) {
	t.Parallel()
	var last *node.Node
	ready := func(ctx context.Context, n *node.Node) error { last = n; return n.Ready(ctx) }
	leave := func(ctx context.Context, n *node.Node) error {
		return errors.Join(ready(ctx, n), n.Leave(context.WithoutCancel(ctx)))
	}
	for _, fns := range [][]runFunc{{ready}, {untilStopped, leave}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cfg := onMemnet(t)
			require.NoError(t, node.RunUntil(ctx, nil, cfg, fns))
			require.ErrorIs(t, last.Ready(ctx), consensus.ErrClosed)
		})
	}
}

func TestRunGivesUpOnAFunctionThatHangs(t *testing.T) {
	t.Parallel()
	for gap, want := range map[time.Duration]time.Duration{time.Millisecond: 8 * time.Second, time.Second: time.Second} { // between two signals
		synctest.Test(t, func(t *testing.T) {
			ctx, cfg := onMemnet(t)
			cfg.LeaveTimeout = 8 * time.Second
			signals, began := make(chan os.Signal), time.Now()
			err := node.RunUntil(ctx, signals, cfg, []runFunc{untilStopped, func(_ context.Context, n *node.Node) error {
				signals <- os.Interrupt
				time.Sleep(gap)
				signals <- os.Interrupt
				return untilStopped(t.Context(), n)
			}})
			require.ErrorContains(t, err, "function 2 did not return")
			require.WithinRange(t, time.Now(), began.Add(want), began.Add(want+time.Second))
		})
	}
}

func TestRunFinishesAnOpenRequest(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	addr, stopping := make(chan string, 1), make(chan struct{})
	server := &http.Server{
		Addr: "127.0.0.1:0", ReadHeaderTimeout: time.Minute,
		BaseContext: func(l net.Listener) context.Context { addr <- l.Addr().String(); return t.Context() },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			stop()
			<-stopping
			_, _ = io.WriteString(w, "finished")
		}),
	}
	server.RegisterOnShutdown(func() { close(stopping) })
	done := make(chan error)
	go func() {
		done <- node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
			return n.ListenAndServe(ctx, server)
		})
	}()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+<-addr, nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(t, errors.Join(err, response.Body.Close()))
	require.Equal(t, "finished", string(body))
	require.NoError(t, <-done)
}
