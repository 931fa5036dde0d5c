package costtest

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var raceDetector bool

// repeat returns a function that calls op n times.
func repeat(t *testing.T, op func() error) func(n int) {
	return func(n int) {
		for range n {
			if err := op(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Each count is of one caller at the leader, and includes all three voters and the in-memory network and disks.
// A limit is a little above today's count. Lower it when the count falls.
func TestOperationsKeepTheirAllocationCounts(t *testing.T) {
	if raceDetector {
		t.Skip("the race detector empties pools at random")
	}
	volatile, payload := workqueue.Config{Mode: workqueue.Volatile}, email{"ada@example.com", 1815}
	timed := volatile
	timed.Timeout = time.Minute
	for _, op := range []struct {
		name  string
		limit float64
		calls int
		start func(*testing.T, *node.Node) func(n int)
	}{
		{"read", 93.5, 300, func(t *testing.T, n *node.Node) func(int) {
			keys := n.KV("")
			_, err := keys.Put(t.Context(), "k", make([]byte, 256))
			require.NoError(t, err)
			return repeat(t, func() error { _, err := keys.Get(t.Context(), "k"); return err })
		}},
		{"write", 315, 300, func(t *testing.T, n *node.Node) func(int) {
			keys, value := n.KV(""), make([]byte, 256)
			return repeat(t, func() error { _, err := keys.Put(t.Context(), "k", value); return err })
		}},
		{"lock and unlock", 633, 300, func(t *testing.T, n *node.Node) func(int) {
			mutex := n.Mutex("m")
			return repeat(t, func() error {
				held, err := mutex.Lock(t.Context())
				if err != nil {
					return err
				}
				return held.Unlock(t.Context())
			})
		}},
		{"durable task", 559, 300, func(t *testing.T, n *node.Node) func(int) {
			one := tasks(t, n, "q", workqueue.Config{}, payload)
			return repeat(t, func() error { one(1); synctest.Wait(); return nil })
		}},
		{"empty volatile task", 4.5, 5000, func(t *testing.T, n *node.Node) func(int) { return tasks[[]byte](t, n, "q", volatile, nil) }},
		{"volatile task with a struct and a timeout", 5.5, 5000, func(t *testing.T, n *node.Node) func(int) { return tasks(t, n, "q", timed, payload) }},
	} {
		t.Run(op.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				run := op.start(t, c.Node(c.Index(c.WaitLeader(t.Context()))))
				run(op.calls) // opens streams, and fills pools
				count := allocations(op.calls, run)
				t.Logf("%.1f allocations", count)
				require.LessOrEqual(t, count, op.limit)
			})
		})
	}
}

// allocations is like [testing.AllocsPerRun], but does not round, and lets run make all calls at once.
func allocations(calls int, run func(n int)) float64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run(calls)
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs-before.Mallocs) / float64(calls)
}
