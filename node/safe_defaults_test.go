package node_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestADirThatSeemsUnprocessedIsUsedOnlyIfItExists(t *testing.T) {
	for _, name := range []string{"volume # the data", "${VOLUME}"} {
		cfg := node.Config{Listen: "127.0.0.1:0", Dir: filepath.Join(t.TempDir(), name), Logger: slog.New(slog.DiscardHandler)}
		_, err := node.Start(t.Context(), cfg)
		require.ErrorContains(t, err, "write the path out, or create that directory")
		require.NoDirExists(t, cfg.Dir)

		require.NoError(t, os.Mkdir(cfg.Dir, 0o700))
		n, err := node.Start(t.Context(), cfg)
		require.NoError(t, err)
		require.NoError(t, n.Close())
	}
}

func TestTheReportHidesWholeNamesFromEveryone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		_, err := n.Mutex("invoice/ada").Lock(ctx)
		require.NoError(t, err)
		_, err = n.Semaphore("uploads/ada", 2).Acquire(ctx, 1)
		require.NoError(t, err)
		_, err = n.Election("tenant/ada").Campaign(ctx, nil)
		require.NoError(t, err)
		_, err = n.Mutex("invoice:ada").Lock(ctx)
		require.NoError(t, err)

		report := func(from string) string {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/report", nil)
			r.RemoteAddr = from
			n.Handler().ServeHTTP(w, r)
			return w.Body.String()
		}
		for _, from := range []string{"10.0.0.9:1", "127.0.0.1:1"} {
			require.NotContains(t, report(from), "ada", from)
			for _, class := range []string{"invoice", "uploads", "tenant"} {
				require.Contains(t, report(from), class+"/(hidden)", from)
			}
		}
	})
}

func TestRunReportsWhatALightClientWasInterruptedIn(t *testing.T) {
	put := func(ctx context.Context, n *node.Node) error {
		_, err := n.KV("").Put(ctx, "k", nil)
		return err
	}
	for name, c := range map[string]struct {
		client bool
		after  time.Duration
		fn     func(context.Context, *node.Node) error
		fails  bool
	}{
		"its start":             {true, 0, put, true},
		"a call":                {true, time.Minute, put, true},
		"waiting for the end":   {true, time.Minute, untilStopped, false},
		"the start of a member": {false, 0, put, false},
		"a call of a member":    {false, time.Minute, put, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // a probe of gossip can outlast Close
				network := memnet.New(1)
				env := seam.Env{Listen: func(addr string) (net.PacketConn, error) { return network.Listen(addr) }}
				ctx, cancel := context.WithCancel(seam.With(t.Context(), env))
				defer cancel()
				if time.AfterFunc(c.after, cancel); c.after == 0 {
					cancel()
				}

				cfg := node.Config{Listen: "127.0.0.1:7946", Join: []string{"127.0.0.2:7946"}, ClientOnly: c.client, Logger: slog.New(slog.DiscardHandler)}
				if err := node.Run(ctx, cfg, c.fn); c.fails {
					require.ErrorIs(t, err, context.Canceled)
				} else {
					require.NoError(t, err)
				}
			})
		})
	}
}
