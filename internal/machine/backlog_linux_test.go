package machine

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func threadTime(tb testing.TB) time.Duration {
	var now unix.Timespec
	require.NoError(tb, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now))
	return time.Duration(now.Nano())
}

// BenchmarkLongestEntry reports the most CPU time taken by one entry while b.N records change at once.
// Run it with -benchtime 1000000x.
func BenchmarkLongestEntry(b *testing.B) {
	for _, event := range massEvents {
		b.Run(event.name, func(b *testing.B) {
			const most = 1 << 40
			c := newBulk(b, Bounds{Sessions: most, Requests: most, Idle: most, Finished: most, AllKept: most, Claimed: most, Keys: most, Buckets: most})
			n := b.N
			if event.name == "sessions_of_a_restarted_node" {
				n = min(n, int(defaultBounds.Sessions))
			}
			for i := range n {
				event.add(c, tableName(i))
			}
			event.trigger(c)
			b.ResetTimer()
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var longest, all time.Duration
			for len(c.cmds) > 0 || c.lead() {
				from := threadTime(b)
				c.apply()
				took := threadTime(b) - from
				longest, all = max(longest, took), all+took
			}
			b.ReportMetric(longest.Seconds()*1e3, "longest-cpu-ms")
			b.ReportMetric(float64(all)/float64(n), "ns/op")
		})
	}
}
