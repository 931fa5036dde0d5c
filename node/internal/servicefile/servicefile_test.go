package servicefile_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/servicefile"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestAMistakeIsNamedWithItsLine(t *testing.T) {
	for line, want := range map[string]string{
		"  weight: 0":                           "from 1",
		"  tags: a, b":                          "without spaces",
		"  wan_addr: db":                        "host:port",
		"  - tcp: 5432":                         "host:port",
		"  - http: db/health":                   "http://",
		"  - {tcp: db:1, every: 5}":             "with a unit",
		"  - {every: 5s}":                       "either tcp",
		"- {name: a_b}":                         "inner hyphens",
		"- {name: b}":                           "an addr",
		"- {name: b, addr: b:1}":                "no checks",
		"- {name: DB, addr: ':1', checks: [] }": "already on line 2",
	} {
		_, err := servicefile.Parse("services:\n- name: db\n  addr: :1\n  checks:\n  - tcp: :1\n" + line)
		assert.ErrorContains(t, err, "line 6: ", line)
		assert.ErrorContains(t, err, want, line)
	}
}

func TestTheCatalogueFollowsTheFileWithoutGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, path := filepath.Join(t.TempDir(), "policy"), filepath.Join(t.TempDir(), "services")
		write := func(path, text string) {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			time.Sleep(7 * time.Second)
		}
		write(policy, "roles: {core: {nodes: n0, vote: true}}")
		write(path, "services: [{name: db, addr: a:1, checks: []}]")
		c := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) {
			c.Expect, c.FoundAlone, c.Authorize = 1, true, node.PolicyFile(policy)
		}))
		f, err := servicefile.Open(path)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go servicefile.Run(ctx, c.Node(1), f, slog.New(slog.DiscardHandler))
		var seen []string
		var watcher sync.WaitGroup
		catalog := service.Open(c.Node(0), service.Config{})
		watcher.Go(func() {
			for list, err := range catalog.Watch(t.Context(), "db") {
				state := ""
				for _, in := range list {
					state += fmt.Sprintf("%s*%d ", in.Addr, in.Weight)
				}
				if err == nil {
					seen = append(seen, state)
				}
			}
		})
		problems := inside.Host(c.Node(1)).Files.Problems
		time.Sleep(time.Second)
		require.Regexp(t, "line 1: .*permission denied", problems()["services"])
		write(policy, "roles: {core: {nodes: n0, vote: true}, agent: {nodes: n1, write: [service: db]}}")
		require.Empty(t, problems())
		write(path, "")
		require.Contains(t, problems()["services"], "is empty")
		write(path, "services: [{name: db, addr: a:1, weight: 2, checks: []}]")
		write(path, "services: [{name: db, addr: b:1, checks: []}]")
		require.Empty(t, problems())
		stop()
		time.Sleep(time.Second)
		require.NoError(t, catalog.Close())
		watcher.Wait()
		seen = slices.DeleteFunc(seen, func(state string) bool { return state == "a:1*2 b:1*1 " }) // a watch may skip it
		require.Equal(t, []string{"", "a:1*1 ", "a:1*2 ", "b:1*1 ", ""}, seen)
	})
}
