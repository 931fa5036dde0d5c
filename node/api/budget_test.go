package api_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func zeros64(n int) string { return base64.StdEncoding.EncodeToString(make([]byte, n)) }

func (c client) fillPrefix(prefix string, keys, size int) {
	for from := 0; from < keys; from += 100 {
		var writes []string
		for i := from; i < min(from+100, keys); i++ {
			writes = append(writes, fmt.Sprintf(`{"key":"%s%d","value":%q}`, prefix, i, zeros64(size)))
		}
		c.ok("Txn", `{"writes":[%s]}`, strings.Join(writes, ","))
	}
}

// concurrently makes numbered calls at once, and counts their reasons. That of a success is empty.
func (c client) concurrently(calls int, method string, body func(i int) string) map[string]int {
	var mu sync.Mutex
	var all sync.WaitGroup
	reasons := map[string]int{}
	for i := range calls {
		all.Go(func() {
			r := c.send(c.t.Context(), method, body(i))
			mu.Lock()
			defer mu.Unlock()
			if r.Code != http.StatusOK && r.reason() == "" {
				reasons[r.Body.String()]++
			} else {
				reasons[r.reason()]++
			}
		})
	}
	all.Wait()
	return reasons
}

func always(body string) func(int) string { return func(int) string { return body } }

// inBackground keeps numbered calls open until stop is called.
func (c client) inBackground(calls int, method string, body func(i int) string) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() { c.send(ctx, method, body(i)) })
	}
	time.Sleep(time.Second)
	return func() {
		cancel()
		all.Wait()
	}
}

func alreadyReading() chan struct{} {
	reading := make(chan struct{})
	close(reading)
	return reading
}

func TestSlowWatchesDoNotDelayTheStartOfSmallerOnes(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		large := putLarge(t, n, 9, 1_000_000)
		c.fillPrefix("slow/", 900, 1000)
		c.fillPrefix("many/", 1100, 10)
		c.fillPrefix("small/", 20, 1000)
		reading := make(chan struct{})
		require.Equal(t, 1, countBlocked(c.unread(1, "Watch", `{"prefix":"slow/"}`, reading)))
		oversized := c.unread(2, "Watch", `{"prefix":"k"}`, reading)
		require.Equal(t, 1, countBlocked(oversized))
		require.Len(t, c.unread(1, "Watch", `{"prefix":"many/"}`, alreadyReading())[0].keys(), 1100)
		require.Len(t, c.unread(1, "Watch", `{"prefix":"small/"}`, alreadyReading())[0].keys(), 20)
		close(reading)
		time.Sleep(time.Second)
		for _, s := range oversized {
			require.Equal(t, large, s.keys())
		}
	})
}

func TestAWatchOutlastsALongWaitForMemory(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		keys := putLarge(t, n, 7, 1_000_000)
		reading := make(chan struct{})
		watches := c.unread(3, "Watch", `{"prefix":"k"}`, reading)
		time.Sleep(65 * time.Second) // two are cut off, one after the other
		require.Positive(t, seriesValue(t, n, "problems_total", "limit"))
		close(reading)
		time.Sleep(time.Second)
		require.ElementsMatch(t, [][]string{nil, nil, keys}, [][]string{watches[0].keys(), watches[1].keys(), watches[2].keys()})
	})
}

func TestWaitingCampaignsDoNotBlockWrites(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		leader, standby, value := c.session(), c.session(), zeros64(64<<10)
		for i := range 100 {
			c.ok("Campaign", `{"session":%q,"name":"e%d"}`, leader, i)
		}
		defer c.inBackground(100, "Campaign", func(i int) string { return fmt.Sprintf(`{"session":%q,"name":"e%d","value":%q}`, standby, i, value) })()
		require.Equal(t, 100, seriesValue(t, n, "open", "streams"))
		require.Zero(t, seriesValue(t, n, "bytes", "requests"))
		c.ok("Put", `{"key":"k","value":%q}`, value)

		defer c.inBackground(1, "WatchService", always(`{"name":"s","tags":["`+strings.Repeat("x", 1<<20)+`"]}`))()
		require.Greater(t, seriesValue(t, n, "bytes", "requests"), 1<<20, "a request that is larger than any useful one")
	})
}

// A JWT with many groups, or a Kerberos ticket, has more than 8 KiB.
func TestLongHeadersUseUpNoBudget(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		c = c.withHeader("X-Token", strings.Repeat("x", 60<<10))
		defer c.inBackground(150, "Watch", func(i int) string { return fmt.Sprintf(`{"prefix":"p%d/"}`, i) })()
		require.Equal(t, 150, seriesValue(t, n, "open", "streams"))
		require.Equal(t, map[string]int{"": 200}, c.concurrently(200, "Put", always(`{"key":"k"}`)))
	})
}

func TestConcurrentReadsShareTheirRoundTrips(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		follower := (cluster.Index(cluster.WaitLeader(t.Context())) + 1) % 3
		c := mount(t, cluster.Node(follower), api.Config{})
		c.ok("Put", `{"key":"k"}`)
		cluster.SetLinks(memnet.Rule{Delay: 20 * time.Millisecond})
		c = c.withHeader("Connect-Timeout-Ms", "500")
		require.Equal(t, map[string]int{"": 250}, c.concurrently(250, "Get", always(`{"key":"k"}`)))
		require.Equal(t, map[string]int{"": 250}, c.concurrently(250, "Scan", always(`{"prefix":"k"}`)))
	})
}

// Clients turn to another node after no-quorum, but not after timeout or caller-limit.
func TestBudgetsDoNotHideALostQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := mount(t, cluster.Node(0), api.Config{})
		c.ok("Put", `{"key":"k"}`)
		cluster.Isolate(0)
		time.Sleep(5 * time.Second)
		put := fmt.Sprintf(`{"key":"k","value":%q}`, zeros64(1<<20))
		defer c.inBackground(20, "Watch", always(`{"prefix":"k"}`))()
		defer c.inBackground(6, "Put", always(put))()
		c = c.withHeader("Connect-Timeout-Ms", "1000")
		c.fails("no-quorum", "Get", `{"key":"k"}`)
		c.fails("no-quorum", "Put", "%s", put)
	})
}

func TestARequestWaitsForMemoryUntilItsDeadline(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		stop := c.stalling(new(atomic.Int64), 1).inBackground(3, "Put", always(""))
		defer stop()
		put := `{"key":"k"}` + strings.Repeat(" ", 5<<19)
		for _, header := range [][]string{{"Connect-Timeout-Ms", "1000"}, {"Grpc-Timeout", "1S"}} {
			r := c.withHeader(header...).fails("caller-limit", "Put", "%s", put)
			require.Equal(t, 900*time.Millisecond, time.Since(r.sent))
		}
		patient := c.withHeader("Connect-Timeout-Ms", "30000").start("Put", "%s", put)
		time.Sleep(15 * time.Second)
		stop()
		require.Equal(t, http.StatusOK, (<-patient).Code)
	})
}

func TestLargeRequestsWaitInAHostsHTTP2Server(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		stop := c.stalling(new(atomic.Int64), 1).inBackground(2, "Put", always(""))
		defer stop()
		c.edit = func(r *http.Request) { r.ProtoMajor = 2 }
		var writes sync.WaitGroup
		writes.Go(func() {
			assert.Equal(t, map[string]int{"": 4}, c.concurrently(4, "Put", always(`{"key":"k"}`+strings.Repeat(" ", 3<<20))))
		})
		time.Sleep(time.Second)
		assert.InDelta(t, 12<<20, seriesValue(t, n, "bytes", "buffered_requests"), 1<<10)
		stop()
		writes.Wait()
		require.Zero(t, seriesValue(t, n, "bytes", "buffered_requests"))
	})
}

func TestAReservedTaskDoesNotWaitForMemory(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		putLarge(t, n, 1, 1_040_000)
		c.ok("SubmitTask", `{"queue":"q","payload":%q,"maxAttempts":1}`, strings.Repeat("x", 100_000))
		reading := make(chan struct{})
		defer close(reading)
		require.Equal(t, 4, countBlocked(c.unread(5, "Get", `{"key":"k0"}`, reading)))
		reserve := fmt.Sprintf(`{"session":%q,"queue":"q","leaseMs":10000,"requestId":"1"}`, c.session())
		for range 2 {
			require.NotEqual(t, "0", c.ok("ReserveTask", "%s", reserve).get("task.validForMs"))
		}
		require.Equal(t, 1, countBlocked(c.unread(3, "ReserveTask", reserve, reading)), "copies of one task")
	})
}

func TestSessionsHaveTheirLimitsIndependently(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		for range 17 {
			s := c.ok("OpenSession", `{"ttlMs":600000}`).get("session")
			require.Equal(t, map[string]int{"": 64}, c.concurrently(64, "ReserveTask", func(i int) string {
				return fmt.Sprintf(`{"session":%q,"queue":"q%d","waitMs":100}`, s, i)
			}))
		}
	})
}
