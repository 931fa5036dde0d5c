package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func TestMemoryBytesIsReadAsPeopleTypeIt(t *testing.T) {
	for text, want := range map[string]int64{
		"": 0, "0": 0, "150MiB": 150 << 20, "150Mi": 150 << 20, `"150 mib"`: 150 << 20, "1 GB": 1e9, "1G": 1e9, "1.5GiB": 3 << 29, "67108864": 64 << 20,
	} {
		t.Setenv("CLATTER_MEMORY_BYTES", text)
		cfg, err := node.ConfigFromEnv()
		require.NoError(t, err, text)
		require.Equal(t, want, cfg.MemoryBytes, text)
	}
	for text, want := range map[string]string{
		"150": "at least 64MiB", "64MB": "64000000 bytes", "1,500G": "thousands or decimals", "50%": "512MiB", "-1": "not a positive number",
	} {
		t.Setenv("CLATTER_MEMORY_BYTES", text)
		_, err := node.ConfigFromEnv()
		require.ErrorContains(t, err, "CLATTER_MEMORY_BYTES")
		require.ErrorContains(t, err, want)
	}
}

func TestMemoryBytesOutOfRangeIsRefused(t *testing.T) {
	for _, size := range []int64{-1, 150, 64<<20 - 1, 1<<53 + 1} {
		_, err := node.Start(t.Context(), node.Config{MemoryBytes: size})
		require.ErrorContains(t, err, "config: MemoryBytes: ")
	}
}
