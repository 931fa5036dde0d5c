package machine

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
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
			c := newBulk(b, command.Bounds{Sessions: most, Requests: most, Idle: most, Finished: most, AllKept: most, Claimed: most, Keys: most, Buckets: most})
			n := b.N
			switch event.name {
			case "sessions_of_a_restarted_node":
				n = min(n, int(defaultBounds.Sessions))
			case "session_runs":
				n = min(n, int(defaultBounds.Runs))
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

// BenchmarkStepsOfOneEntry reports the CPU time of the steps that are not divided among entries, for b.N
// records. Run it with -benchtime 10000x.
func BenchmarkStepsOfOneEntry(b *testing.B) {
	measure := func(b *testing.B, step func()) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		from := threadTime(b)
		step()
		took := threadTime(b) - from
		b.ReportMetric(took.Seconds()*1e3, "longest-cpu-ms")
		b.ReportMetric(float64(took)/float64(b.N), "ns/op")
	}
	b.Run("revoke_readers", func(b *testing.B) {
		c := newBulk(b, command.Bounds{})
		for i := range b.N {
			if i%locktable.MaxNotes == 0 {
				c.owner = command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "reader", TTL: second, Nonce: c.seq}).N)
			}
			c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "l", Shared: true})
		}
		measure(b, func() { c.do(c.other, command.OpRevoke, &command.Revoke{Space: command.SpaceLock, Name: "l"}) })
	})
	b.Run("upgrade_dead_letters", func(b *testing.B) {
		c := &bulk{tb: b, m: New(), clock: 1}
		c.other = command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "other", TTL: 1000 * 3600 * second}).N)
		for range b.N {
			c.submit(command.TaskSpec{Deadline: second})
		}
		c.clock += 2 * second
		c.do(0, command.OpTick, &command.Suspend{})
		require.Equal(b, min(b.N, int(defaultBounds.Finished)), int(c.stats().Dead))
		measure(b, func() { c.do(0, command.OpVersion, &command.SetVersion{To: 2}) })
	})
}
