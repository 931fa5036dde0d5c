package api_test

import (
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestALoneNodeServesTheAPIOnlyIfItKeepsItsStateOrSaysInMemory(t *testing.T) {
	for i, cfg := range []node.Config{{}, {InMemory: true}, {Dir: t.TempDir()}, {Backups: node.BackupConfig{Store: backup.Dir(t.TempDir())}}} {
		cfg.Logger = slog.New(slog.DiscardHandler)
		n, err := node.Start(t.Context(), cfg)
		require.NoError(t, err)
		if _, err = api.New(n, api.Config{}); i == 0 {
			require.ErrorContains(t, err, "--in-memory")
		} else {
			require.NoError(t, err)
		}
		require.NoError(t, n.Close())
	}
}

func TestARestartInMemoryGrantsNoHoldThatIsStillPromised(t *testing.T) {
	for _, method := range []string{"Lock", "Campaign"} {
		synctest.Test(t, func(t *testing.T) {
			cluster := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Dir, c.InMemory = "", true }))
			hold := func() (promised time.Time) {
				c := mount(t, cluster.Node(0), api.Config{})
				session, sent := c.longSession(), time.Now()
				ms, err := strconv.Atoi(c.ok(method, `{"session":%q,"name":"report"}`, session).get("validForMs"))
				require.NoError(t, err)
				return sent.Add(time.Duration(ms) * time.Millisecond)
			}

			promised := hold()
			require.Greater(t, time.Until(promised), 4*time.Second, "the clients renew every 2 s")
			cluster.Crash(0)
			cluster.Restart(0)
			hold()
			require.Negative(t, time.Until(promised), method)
		})
	}
}
