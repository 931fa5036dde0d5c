package nodetest_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheLogNamesAMistakeInARestartOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for want, mistake := range map[string]func(*node.Config){
		"not ready because redundancy is missing": func(c *node.Config) { c.Dir = "" },
		"has a different secret: the two nodes": func(c *node.Config) {
			c.Secret, c.Join, c.Dir, c.Expect = strings.Repeat("x", 32), c.Join[:1], "/new", 0
		},
		`prefix: use host:port"`: func(c *node.Config) { c.Join, c.Dir, c.Expect = []string{"n1=" + c.Join[0]}, "/new", 0 },
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log notes
				c := nodetest.New(t, 3)
				c.Crash(2)
				c.Reconfigure(2, func(cfg *node.Config) {
					cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
					mistake(cfg)
				})
				require.NoError(t, c.Begin(t.Context(), 2))
				time.Sleep(time.Minute)
				require.Equal(t, 1, strings.Count(log.String(), want), "%v", &log)
				require.NotContains(t, log.String(), "no seed answers")
			})
		})
	}
}

func TestTheLogTellsOfABootstrapInMemory(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Dir, cfg.Logger = "", slog.New(slog.NewTextHandler(&log, nil))
		}))
		time.Sleep(15 * time.Second)
		require.Equal(t, 3, strings.Count(log.String(), "bootstrapped in memory"))
		require.NotContains(t, log.String(), "redundancy is missing")
	})
}
