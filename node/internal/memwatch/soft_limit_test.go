package memwatch

import (
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/sizing"
)

func TestTheSoftLimitLeavesTheHostRoom(t *testing.T) {
	for name, c := range map[string]struct{ state, live, want int64 }{
		"a full state":               {200, 250, 384},
		"a second copy":              {200, 400, 450},
		"a nearly full container":    {240, 500, 512},
		"a host of medium size":      {160, 344, 387},
		"a host near the limit":      {80, 400, 0},
		"a host far above the limit": {240, 2000, 0},
		"no large state":             {0, 10, 0},
	} {
		require.Equal(t, c.want*mib, softLimitFor(sizing.Process{Container: 544 * mib}, c.state*mib, heap{live: c.live * mib}), name)
	}
}

func TestTheSoftLimitLastsOnlyWhileAStateIsLarge(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	limit := func() int64 { return debug.SetMemoryLimit(-1) }
	monitor := func() *Monitor {
		return &Monitor{Log: slog.New(slog.DiscardHandler), Limits: func() (int64, int64) { return 1024 * mib, softLimit.ofHost() }}
	}
	a, b := monitor(), monitor()

	a.restrainGarbage(140 * mib)
	require.EqualValues(t, int64(math.MaxInt64), limit())
	a.restrainGarbage(160 * mib)
	require.EqualValues(t, 768*mib, limit())
	require.Zero(t, a.Process().GoLimit, "the node's own limit is taken for the host's")
	a.restrainGarbage(10 * mib)
	require.EqualValues(t, int64(math.MaxInt64), limit())

	a.restrainGarbage(200 * mib)
	b.restrainGarbage(200 * mib)
	a.Close()
	require.EqualValues(t, 768*mib, limit())
	b.Close()
	b.restrainGarbage(200 * mib)
	require.EqualValues(t, int64(math.MaxInt64), limit())

	c := monitor()
	c.restrainGarbage(200 * mib)
	debug.SetMemoryLimit(900 * mib)
	c.restrainGarbage(200 * mib)
	c.Close()
	require.EqualValues(t, 900*mib, limit(), "the host's limit wins")
}

func TestTheMachineCountsOutsideAContainer(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:        2097152 kB\nMemFree:            1024 kB\n")}}
	require.EqualValues(t, int64(2048*mib), memoryOf(root))
	require.Zero(t, memoryOf(fstest.MapFS{}))
}

// BenchmarkAHostWithALargeHeap reports how many times as often Go collects garbage under the node's soft limit as
// without it. The container has 512 MiB, so the limit would be 358 MiB.
func BenchmarkAHostWithALargeHeap(b *testing.B) {
	const state = 80 * mib
	for _, host := range []int64{20, 150, 300, 360, 500} {
		b.Run(fmt.Sprint(host, "MiB"), func(b *testing.B) {
			defer debug.SetGCPercent(debug.SetGCPercent(100))
			live := make([]byte, host*mib+state)
			m := &Monitor{Log: slog.New(slog.DiscardHandler), Limits: func() (int64, int64) { return 512 * mib, 0 }}
			defer m.Close()

			collections := func(state int64) float64 {
				var before, after runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&before)
				for range 100 {
					m.restrainGarbage(state)
					for range 1000 {
						garbage = make([]byte, 64<<10)
					}
				}
				runtime.ReadMemStats(&after)
				return float64(after.NumGC - before.NumGC)
			}
			var ratio float64
			for b.Loop() {
				ratio = collections(state) / collections(0)
			}
			b.ReportMetric(ratio, "times-the-collections")
			runtime.KeepAlive(live)
		})
	}
}

var garbage []byte
