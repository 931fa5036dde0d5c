package node_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

// watched is a node in fake time that sees the real file system and network interfaces.
type watched struct {
	*node.Node
	log logtest.Buffer
}

func startWatched(t *testing.T, dir string) *watched {
	var w watched
	var err error
	w.Node, err = node.Start(seam.With(t.Context(), seam.Env{Listen: memnet.New(1).Listen}), node.Config{
		Dir: dir, Expect: 1, Listen: netns.Addr.String() + ":7946", Secret: "a secret of the tests", Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.Close() })
	require.Equal(t, http.StatusOK, w.later("/readyz").Code)
	return &w
}

// later requests path after the node has had time to notice a change.
func (w *watched) later(path string) *httptest.ResponseRecorder {
	time.Sleep(5 * time.Second)
	answer := httptest.NewRecorder()
	w.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
	return answer
}

func TestANodeNoticesThatItsAddressHasChanged(t *testing.T) {
	netns.Run(t, func(t *testing.T) {
		configureNetwork(t, "ip", "link")
		synctest.Test(t, func(t *testing.T) {
			configureNetwork(t, "ip", "address", "add", "203.0.113.1/32", "dev", "lo")
			w := startWatched(t, t.TempDir())
			configureNetwork(t, "ip", "address", "del", "192.0.2.1/32", "dev", "lo")
			require.Equal(t, http.StatusOK, w.later("/livez/replica").Code, "the network is only down")
			require.Contains(t, w.later("/report").Body.String(), "192.0.2.1 is missing from interface lo")
			configureNetwork(t, "ip", "address", "add", "192.0.2.2/32", "dev", "lo")
			for _, path := range []string{"/livez/replica", "/readyz", "/report"} {
				require.Contains(t, w.later(path).Body.String(), "192.0.2.1 is no longer an address of this machine, which now has [192.0.2.2]")
			}
			require.Contains(t, w.later("/metrics").Body.String(), "\nclatter_address_lost 1")
			require.Equal(t, 1, w.log.Count("lost its address"))
			configureNetwork(t, "ip", "address", "add", "192.0.2.1/32", "dev", "lo")
			require.Equal(t, http.StatusOK, w.later("/readyz").Code)
		})
	})
}

func TestRunEndsWhenTheAddressHasChanged(t *testing.T) {
	netns.Run(t, func(t *testing.T) {
		configureNetwork(t, "ip", "link")
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(seam.With(t.Context(), seam.Env{Listen: memnet.New(1).Listen}), time.Minute)
			defer cancel()
			cfg := node.Config{Dir: t.TempDir(), Expect: 1, Listen: netns.Addr.String() + ":7946", Secret: "a secret of the tests", Logger: slog.New(slog.DiscardHandler)}
			err := node.RunUntil(ctx, nil, cfg, []func(context.Context, *node.Node) error{func(ctx context.Context, _ *node.Node) error {
				configureNetwork(t, "ip", "address", "del", "192.0.2.1/32", "dev", "lo")
				configureNetwork(t, "ip", "address", "add", "192.0.2.2/32", "dev", "lo")
				<-ctx.Done()
				return ctx.Err()
			}})
			require.ErrorIs(t, err, node.ErrAddressChanged)
			require.ErrorContains(t, err, "which now has [192.0.2.2]")
		})
	})
}

func TestANodeNoticesThatItsDirectoryIsGone(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("open files cannot be deleted")
	}
	for name, lose := range map[string]func(dir string) error{
		"deleted":     os.RemoveAll,
		"moved":       func(dir string) error { return os.Rename(dir, dir+".old") },
		"log deleted": func(dir string) error { return os.RemoveAll(filepath.Join(dir, "consensus", "raft")) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "data")
				w := startWatched(t, dir)
				require.NoError(t, lose(dir))
				require.Contains(t, w.later("/readyz").Body.String(), "save a backup now")
				require.Contains(t, w.later("/metrics").Body.String(), "\nclatter_data_directory_lost 1")
				require.Equal(t, http.StatusOK, w.later("/livez/replica").Code, "a restart would lose the state")
				require.Equal(t, 1, w.log.Count("lost its data directory"))
				err := w.Admin().Snapshot(t.Context(), io.Discard)
				require.NoError(t, err)
			})
		})
	}
}
