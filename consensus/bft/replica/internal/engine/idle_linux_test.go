package engine

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
)

// bytesWritten counts the pages that the process has given to the disk.
func bytesWritten(b *testing.B) (n float64) {
	file, err := os.ReadFile("/proc/self/io")
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(file), "write_bytes:")
	_, err = fmt.Sscan(rest, &n)
	require.NoError(b, err)
	return n
}

// BenchmarkIdle reports what one replica writes while a client with the default TTL holds a lock.
// One operation is a second.
func BenchmarkIdle(b *testing.B) {
	c := newCluster(b, 4, 0)
	hold, err := c.dial("alice", bft.WithSessionTTL(10*time.Second)).Mutex("m").Lock(c.context())
	require.NoError(b, err)
	<-time.After(time.Second)
	bytes, height := bytesWritten(b), c.top()
	for b.Loop() {
		<-time.After(time.Second)
	}
	require.True(b, hold.Valid())
	b.ReportMetric((bytesWritten(b)-bytes)/4/1e9*24/b.Elapsed().Hours(), "GB/day")
	b.ReportMetric(float64(c.top()-height)/b.Elapsed().Seconds(), "blocks/s")
}

// BenchmarkBlockBytes reports what one replica writes for a block with one small request. Over
// thousands of blocks, that includes checkpoints and compaction.
func BenchmarkBlockBytes(b *testing.B) {
	c := newCluster(b, 4, 0)
	counter := c.dial("alice").Counter("n")
	bytes, height := bytesWritten(b), c.top()
	for b.Loop() {
		_, err := counter.Add(b.Context(), 1)
		require.NoError(b, err)
	}
	b.ReportMetric((bytesWritten(b)-bytes)/4/float64(c.top()-height), "B/block")
}
