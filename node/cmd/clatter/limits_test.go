package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

func TestQuantitiesAreReadAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"2000000": 2e6, "2,000,000": 2e6, "2_000_000": 2e6, "2e6": 2e6, "2M": 2e6, " 2 MB ": 2e6, "1.1k": 1100,
		"64MiB": 64 << 20, "64mi": 64 << 20, "1.5GiB": 3 << 29, "100 B": 100,
	} {
		got, err := parseQuantity(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{
		"", "0", "-1", "1,5G", "1.5", "64 MiBs", "MiB", "1e400", "9999999T", "off",
		"100.000", "1.000.000", "1.024MiB", "1,500 GB", "0,500", "2.000 B",
	} {
		_, err := parseQuantity(text)
		require.ErrorContains(t, err, fmt.Sprintf("%q is not", text))
	}
}

func TestAFullClusterSaysSoAndItsLimitIsRaised(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	c.ok(t, "status")
	store, value := c.node(t).KV(""), make([]byte, kv.MaxValue)
	for i := range 50 {
		_, err := store.Put(t.Context(), fmt.Sprint(i), value)
		require.NoError(t, err)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	c.ok(t, "backup", "save", backup)
	require.NotContains(t, c.ok(t, "status"), "Limit reached")

	require.Contains(t, c.fails(t, exitUsage, "limits", "set", "memory_bytes", "64MiB"), "--yes")
	require.Contains(t, c.fails(t, exitUsage, "limits", "set", "memory", "64MiB"), "memory_bytes")
	require.Equal(t, "memory_bytes is 64.0 MiB\n", c.ok(t, "limits", "set", "Memory-Bytes", "64MiB", "--yes"))
	require.Contains(t, c.ok(t, "status"), "memory_bytes: calls that need more are refused")
	require.Regexp(t, `memory_bytes .* refuses now`, c.ok(t, "limits"))
	require.Contains(t, c.run(t, "doctor").stdout, "Calls that need more are refused")
	require.Contains(t, c.fails(t, exitConflict, "kv", "put", "k", "v"), "raise it as 'clatter limits set --help' describes")
	require.Contains(t, c.fails(t, exitConflict, "backup", "restore", backup, "--yes"), "needs a memory limit of at least")

	var info node.BackupInfo
	c.json(t, &info, "backup", "inspect", backup)
	c.ok(t, "limits", "set", "memory_bytes", fmt.Sprint(info.MemoryBytes*5/4))
	c.ok(t, "kv", "put", "k", "v")
	var limits []node.LimitUsage
	c.json(t, &limits, "limits")
	require.Equal(t, node.LimitUsage{Name: node.LimitMemoryBytes, Max: info.MemoryBytes * 5 / 4, Used: limits[0].Used, Hard: true}, limits[0])
}

func TestAnEmptySearchSaysThatALimitHasCutTheRetention(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	search := func() string { return c.pipe(t, "", "tasks", "list", "mail", "--key=k", "--state=all").stderr }
	c.ok(t, "limits", "set", "queue_finished_tasks", "1", "--yes")
	for range 2 {
		id := strings.TrimSpace(c.ok(t, "tasks", "submit", "mail", "{}", "--create"))
		require.NotContains(t, search(), "may be missing")
		c.ok(t, "tasks", "cancel", "mail", id, "--yes")
	}
	require.Contains(t, search(), "may be missing")
	require.Contains(t, c.ok(t, "queues", "show", "mail"), "Cut by a limit to")
}
