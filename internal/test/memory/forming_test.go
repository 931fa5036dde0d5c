//go:build procedures && linux

package memory

import (
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
)

var stateMB = flag.Int("state", 100, "MB of values in BenchmarkPeakMemory")

// BenchmarkPeakMemory takes a cluster without data directories through a backup, a restore at bootstrap, and
// two lost majorities: one that a survivor has the newest state for, and one that the store has.
// The processes have no memory limit, and the default settings of the garbage collector.
func BenchmarkPeakMemory(b *testing.B) {
	for _, size := range []int{1000, 100_000} {
		b.Run(fmt.Sprint("value=", size), func(b *testing.B) { benchmarkPeakMemory(b, *stateMB*1_000_000/size, size) })
	}
}

func benchmarkPeakMemory(b *testing.B, count, size int) {
	c := startCluster(b, sizes{}, false, debugVariable+"=true", "CLATTER_BACKUP_INTERVAL=5s")
	first, second, third := c.pods[0], c.pods[1], c.pods[2]
	report := func(phase string) {
		c.awaitTwoBackups() // the first after a start is also decoded
		b.ReportMetric(float64(slices.Max(c.peaks())), phase+"-MiB")
		c.requireKeys(count, size)
	}

	c.putRandom(count, size)
	report("backup")

	c.crash()
	c.start()
	report("restore")

	c.kill(second, third)
	c.start()
	report("survivor")
	require.Contains(b, first.Stderr.String(), `from="the replica of this node"`)

	require.NoError(b, second.Signal(syscall.SIGSTOP))
	c.putRandom(count/20, size)
	c.awaitTwoBackups()
	c.kill(first, third)
	require.NoError(b, second.Signal(syscall.SIGCONT))
	c.start()
	report("store")
	require.Regexp(b, `from=\S+\.backup`, first.Stderr.String()+second.Stderr.String()+third.Stderr.String())
}

// awaitTwoBackups waits until one pod has saved two further backups, of which the second has begun after the call.
// It reads the logs, because a stopped pod would not answer.
func (c *cluster) awaitTwoBackups() {
	saved := func(p *pod) int { return strings.Count(p.Stderr.String(), "a backup was saved") }
	before := map[*pod]int{}
	for _, p := range c.pods {
		before[p] = saved(p)
	}

	c.await("two backups", func() bool {
		return slices.ContainsFunc(c.pods, func(p *pod) bool { return saved(p) >= before[p]+2 })
	})
}

// putRandom writes values that do not compress.
func (c *cluster) putRandom(count, size int) {
	perCall := min(max(200_000/size, 1), 100)
	require.NoError(c.t, concurrently((count+perCall-1)/perCall, 4, func(call int) error {
		_, err := c.client.KV("").Txn(c.ctx, func(tx *kv.Tx) error {
			for i := call * perCall; i < min(count, (call+1)*perCall); i++ {
				value := make([]byte, size)
				_, _ = rand.Read(value) // it never fails
				tx.Put(numberedKey(i), value)
			}
			return nil
		})
		return err
	}))
}

// requireKeys checks a sample of the keys that putRandom has written, including the last.
func (c *cluster) requireKeys(count, size int) {
	for i := count - 1; i >= 0; i -= max(count/100, 1) {
		entry, err := c.client.KV("").Get(c.ctx, numberedKey(i))
		require.NoError(c.t, err)
		require.Len(c.t, entry.Value, size)
	}
}
