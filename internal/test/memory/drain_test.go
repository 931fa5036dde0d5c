//go:build procedures && linux

package memory

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAFanOutFillsTheReserveAndDrains(t *testing.T) {
	testDrain(t, fanOutQueue, func(c *cluster) (expected []identity) {
		require.NoError(t, submitTo(fanOutQueue)(c.ctx, c, make([][]byte, 1)))
		for i := range fanOutBatches {
			for _, payload := range fanOutBatch(i) {
				expected = append(expected, sha256.Sum256(payload))
			}
		}
		return expected
	})
}

func TestAPipelineFillsTheReserveAndDrains(t *testing.T) {
	testDrain(t, pipelineQueue, func(c *cluster) []identity {
		accepted, err := kind{write: submitTo(pipelineQueue)}.fill(c.ctx, c, stagePayload)
		require.ErrorContains(t, err, "memory_bytes")
		return accepted
	})
}

// testDrain holds back the last stage until the cluster is full. produce feeds the first stage, and returns what must reach the last.
func testDrain(t *testing.T, firstStage string, produce func(*cluster) []identity) {
	c := startCluster(t, sizesOf(t, statefulSet), true, stagesVariable+"=true")
	c.whileLocking(func() {
		c.fillRetention()
		spreader, err := workqueue.Open[[]byte](c.client, spreadQueue, workqueue.Config{})
		require.NoError(t, err)
		id, err := spreader.Submit(c.ctx, nil)
		require.NoError(t, err)
		expected := produce(c)

		require.NoError(t, os.WriteFile(filepath.Join(c.folder, stagesFile), nil, 0o600))
		result, err := spreader.Wait(c.ctx, id)
		require.NoError(t, err)
		require.Equal(t, "done", result.State, result.Err)
		c.fillVitalRecords()
		used := c.percentUsed()
		require.Greater(t, used, 90.0)

		full := time.Now()
		c.awaitBackups("a backup of the full state", func(s node.BackupStatus) bool { return s.Newest != "" && s.Age < time.Since(full) })
		c.logPeaks(fmt.Sprintf("filled to %.1f%%", used))

		// The next leader verifies its first backup, and also sends its state to the empty node.
		leader := c.awaitHealthy()
		leader.Kill()
		c.awaitLock()
		require.NoError(t, os.RemoveAll(leader.dir))
		leader.start()
		c.awaitHealthy()
		c.awaitVerified(c.sizes.container << 20 / 4)
		c.logPeaks("replaced the leader")

		require.NoError(t, os.WriteFile(filepath.Join(c.folder, workFile), nil, 0o600))
		c.await("the end of the first stage", func() bool { return c.unfinished(firstStage) == 0 })
		tasks.requireDrained(c, expected)
		require.NoError(t, tasks.write(c.ctx, c, randomBatch(stagePayload)), "after the drain")
	})

	c.awaitHealthy()
	c.logPeaks("drained")
	t.Logf("peak: %d MiB of %d", c.peak, c.sizes.container)
}

// fillRetention fills the room of the finished tasks and of the history, as in a cluster that has run for a while.
func (c *cluster) fillRetention() {
	require.NoError(c.t, submitTo(resultQueue)(c.ctx, c, make([][]byte, 660)))
	c.await("the results", func() bool { return c.unfinished(resultQueue) == 0 })

	for range 170 {
		_, err := c.client.KV("").Put(c.ctx, "rewritten", randomBatch(100_000)[0])
		require.NoError(c.t, err)
	}
}

// fillVitalRecords adds service instances and limiter keys until both are refused.
func (c *cluster) fillVitalRecords() {
	quiet := slog.New(slog.DiscardHandler)
	member, err := node.Start(c.ctx, node.Config{NonVoter: true, Listen: "127.0.0.1:0", Join: c.addrs, Secret: secret, Logger: quiet})
	require.NoError(c.t, err)
	catalog := service.Open(member, service.Config{Logger: quiet})
	c.t.Cleanup(func() { _, _ = member.Close(), catalog.Close() }) // the cluster ends too

	padding := strings.Repeat("x", 240)
	instances := c.untilRefused(func(i int64) error {
		in := service.Instance{Name: fmt.Sprint("s", i/200), Addr: fmt.Sprint("127.0.0.1:", i), Meta: map[string]string{"a": padding, "b": padding}}
		_, err := catalog.Register(c.ctx, in) // nothing dials it
		return err
	})

	limiter := c.client.Limiter("visitors", limit.Limit{Rate: 1, Per: time.Hour, Burst: 1, Mode: limit.Strict})
	visitors := c.untilRefused(func(i int64) error {
		_, err := limiter.Allow(c.ctx, fmt.Sprint(i, padding), 1)
		return err
	})
	c.t.Logf("the reserve has taken %d instances and %d limiter keys", instances, visitors)
}

// untilRefused calls add concurrently with distinct numbers, and returns how many calls have succeeded.
func (c *cluster) untilRefused(add func(i int64) error) int64 {
	const callers = 64
	var calls atomic.Int64
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			var err error
			for err == nil {
				err = add(calls.Add(1))
			}
			assert.ErrorContains(c.t, err, "memory_bytes")
		})
	}

	wg.Wait()
	return calls.Load() - callers
}

func (c *cluster) percentUsed() float64 {
	limits, err := c.client.Admin().Limits(c.ctx)
	require.NoError(c.t, err)
	memory := limits[slices.IndexFunc(limits, func(l node.LimitUsage) bool { return l.Name == node.LimitMemoryBytes })]
	return 100 * float64(memory.Used) / float64(memory.Max)
}
