package scale

import (
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkShrink purges 300 MiB of tasks, and waits until no directory has more than a quarter of that.
func BenchmarkShrink(b *testing.B) {
	const total, payload = 300 << 20, 256 << 10
	for _, mode := range []string{"idle", "writing"} {
		b.Run(mode, func(b *testing.B) {
			c := startCluster(b)
			at := c.at(c.leader())
			q, err := workqueue.Open[[]byte](at, "q", workqueue.Config{})
			require.NoError(b, err)
			require.NoError(b, each(total/payload, 4, func(int) error {
				_, err := q.Submit(c.ctx, make([]byte, payload))
				return err
			}))
			b.ReportMetric(mib(c.largestDir()), "full-MiB")
			_, err = q.Purge(c.ctx, workqueue.Filter{States: []string{"ready"}, Limit: total / payload})
			require.NoError(b, err)
			began, writes := time.Now(), 0
			for ; c.largestDir() > total/4 && time.Since(began) < 90*time.Second; time.Sleep(20 * time.Millisecond) {
				for i := 0; mode == "writing" && i < 100; i, writes = i+1, writes+1 {
					_, err := at.KV("").Put(c.ctx, "k", nil)
					require.NoError(b, err)
				}
			}
			b.ReportMetric(time.Since(began).Seconds(), "shrink-s")
			b.ReportMetric(float64(writes), "writes")
			time.Sleep(time.Second) // for the remaining segments
			b.ReportMetric(mib(c.largestDir()), "shrunk-MiB")
		})
	}
}

// largestDir returns the bytes in the fullest directory, without files that are removed meanwhile.
func (c *cluster) largestDir() (most int64) {
	for i := range voters {
		var sum int64
		require.NoError(c.tb, filepath.Walk(c.config(i).Dir, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				sum += info.Size()
			}
			return nil
		}))
		most = max(most, sum)
	}
	return most
}
