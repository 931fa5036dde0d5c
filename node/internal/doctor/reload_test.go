package doctor

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestABrokenSecretFileShowsInTheLogTheMetricAndDoctor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const secret = "0123456789abcdef0123456789abcdef\n"
		path := filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(path, []byte(secret), 0o600))
		var log logtest.Buffer
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
			c.Secret, c.SecretFile, c.Logger = "", path, slog.New(slog.NewTextHandler(&log, nil))
		})).Node(0)
		metricsAfter := func(content string) string {
			require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
			time.Sleep(3 * time.Second)
			page := httptest.NewRecorder()
			n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
			return page.Body.String()
		}

		broken := metricsAfter("short\n")
		require.Equal(t, []string{"reload_failed"}, checksAbout(t, n, "secret file that is not in force: "+path+" line 1 has 5 bytes"))
		require.Contains(t, broken, `clatter_reload_failed{file="secret"} 1`)
		require.Equal(t, 1, log.Count("line 1 has 5 bytes"))

		require.Contains(t, metricsAfter(secret), `clatter_reload_failed{file="secret"} 0`)
		require.Empty(t, checksAbout(t, n, "secret file"))
	})
}
