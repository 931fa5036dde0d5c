package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

const followUp = `{"queue":"next","payload":1}`

// handling returns a client whose calls name a reservation.
func (c client) handling(reservation string) client {
	c.edit = func(r *http.Request) { r.Header.Set("Clatter-Task", reservation) }
	return c
}

// take reserves a task of a queue for an hour.
func (c client) take(session, queue string) (reservation string) {
	c.t.Helper()
	reservation = c.ok("ReserveTask", `{"session":%q,"queue":%q,"leaseMs":3600000,"waitMs":60000}`, session, queue).get("task.reservation")
	require.NotEmpty(c.t, reservation, queue)
	return reservation
}

func (c client) longSession() string { return c.ok("OpenSession", `{"ttlMs":3600000}`).get("session") }

// fillMemory stores keys until not even the smallest fits within a headroom.
func fillMemory(t *testing.T, n *node.Node, headroom command.Headroom) {
	ctx := callctx.WithHeadroom(t.Context(), headroom)
	require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
	for i, size := 0, 1<<20; size > 0; i++ {
		if _, err := n.KV("ballast/").Put(ctx, fmt.Sprint(i), make([]byte, size)); err != nil {
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			size /= 2
		}
	}
}

func TestOnlyTheCallersRunningTaskGivesHeadroom(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(t *testing.T) {
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Authorize = node.Policy{{Nodes: []string{cfg.Name}, Vote: true}, {Nodes: []string{"alice", "bob"}, Write: []string{"q", "next"}}}
		})).Node(0)
		c, q := mount(t, n, byHeader), openInts(t, n, workqueue.Config{})
		first := submitInt(t, q)
		for range 3 {
			submitInt(t, q)
		}
		fillMemory(t, n, command.NoHeadroom)

		s := c.longSession()
		cancelled, finished, running := c.take(s, "q"), c.take(s, "q"), c.take(s, "q")
		handler := c.handling(running)
		held := handler.ok("Lock", `{"session":%q,"name":"next"}`, s).get("hold")
		name := "next" + strings.Repeat("x", 200)
		for method, fields := range map[string]string{
			"SubmitTask": `"queue":"next","payload":1`,
			"Put":        fmt.Sprintf(`"key":%q,"guard":%q,"session":%q`, name, held, s),
			"Txn":        fmt.Sprintf(`"writes":[{"key":"next/1"},{"key":"%s/2"}]`, name),
			"AddCounter": fmt.Sprintf(`"name":%q,"delta":1`, name),
		} {
			refusal := c.fails("full", method, `{%s,"requestId":%q}`, fields, method)
			require.Equal(t, "true", refusal.Header().Get("Clatter-Overloaded"), method)
			handler.ok(method, `{%s,"requestId":%q}`, fields, method)
		}
		handler.ok("Touch", `{"key":"next/1","ttlMs":600000}`)
		handler.ok("Allow", `{"name":"next","key":"k","rate":1,"perMs":1000,"burst":1,"requestId":"Allow"}`)
		handler.fails("denied", "Put", `{"key":"other"}`)

		require.NoError(t, q.Cancel(t.Context(), first, ""))
		time.Sleep(time.Second)
		c.ok("FinishTask", `{"reservation":%q}`, finished)
		for _, id := range []string{finished, cancelled, running + "0", held, s, "elsewhere/secret/1", "/"} {
			c.handling(id).fails("full", "SubmitTask", followUp)
			c.handling(id).ok("Get", `{"key":"next/1"}`)
		}
		handler.as("bob").fails("full", "SubmitTask", followUp)

		// Concurrent submits share commands, but not headroom.
		const submits = 40
		correct := make(chan bool, submits)
		for range submits / 2 {
			go func() { correct <- c.send(t.Context(), "SubmitTask", followUp).reason() == "full" }()
			go func() { correct <- handler.send(t.Context(), "SubmitTask", followUp).Code == http.StatusOK }()
		}
		for range submits {
			require.True(t, <-correct)
		}

		// The header does not keep a session alive.
		silent := c.handling(c.take(c.session(), "q"))
		for range 4 {
			silent.ok("Get", `{"key":"next/1"}`)
			time.Sleep(4 * time.Second)
		}
		silent.fails("full", "SubmitTask", followUp)

		// A producer that borrows a reservation is stopped before it takes the room for keys.
		large := fmt.Sprintf(`{"queue":"next","payload":%q}`, strings.Repeat("x", 100_000))
		for range 20 {
			handler.send(t.Context(), "SubmitTask", large)
		}
		handler.fails("full", "SubmitTask", "%s", large)
		handler.ok("Put", `{"key":"next/large","value":%q}`, strings.Repeat("x", 400_000))
	})
}

func TestOnlyALackOfRoomCostsAWorkerNoAttempt(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, byHeader, func(t *testing.T, n *node.Node, c client) {
		quote := func(c client) string {
			return fmt.Sprintf(`"error":%q`, "failed: "+c.fails("full", "SubmitTask", followUp).get("message"))
		}
		var earlier, neighbor string
		cases := map[string]struct {
			attempts int
			dies     bool
			fail     func(handler client) string
		}{
			"reported":       {2, false, func(client) string { return `"error":"cannot send","overloaded":true` }},
			"quoted":         {2, false, quote},
			"without-header": {2, false, func(client) string { return quote(c) }},
			"one-attempt":    {1, true, func(h client) string { return quote(h) + `,"overloaded":true` }},
			"dead":           {1, true, func(client) string { return `"dead":"no","overloaded":true` }},
			"unrelated":      {2, true, func(h client) string { quote(h); return `"error":"a bug"` }},
			"earlier":        {2, true, func(client) string { return earlier }},
			"another-caller": {2, true, func(h client) string { return quote(h.as("bob")) }},
			"another-task":   {2, true, func(client) string { return quote(c.handling(neighbor)) }},
		}
		for name, test := range cases {
			c.ok("SubmitTask", `{"queue":%q,"payload":1,"maxAttempts":%d}`, name, test.attempts)
		}
		s := c.longSession()
		c.ok("SubmitTask", followUp)
		neighbor = c.take(s, "next")
		fillMemory(t, n, command.WorkHeadroom)
		earlier = quote(c)

		for name, test := range cases {
			for range test.attempts {
				id := c.take(s, name)
				c.ok("FinishTask", `{"reservation":%q,%s}`, id, test.fail(c.handling(id)))
			}

			q, err := workqueue.Open[int](n, name, workqueue.Config{})
			require.NoError(t, err)
			stats, err := q.Stats(t.Context())
			require.NoError(t, err)
			assert.Equal(t, test.dies, stats.Dead == 1, name)
		}
	})
}

func TestMaxReadyIsNotALackOfCapacity(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		submitInt(t, openInts(t, n, workqueue.Config{MaxReady: 1}))
		require.Empty(t, c.fails("full", "SubmitTask", `{"queue":"q","payload":1}`).Header().Get("Clatter-Overloaded"))
	})
}

// These limits can stay reached, so free attempts would repeat the handler's effects for ever.
func TestARefusalAtAnotherLimitCostsAWorkerAnAttempt(t *testing.T) {
	for limit, call := range map[node.Limit]struct{ method, body string }{
		node.LimitKeys:   {"Put", `{"key":"k%d"}`},
		node.LimitQueues: {"SubmitTask", `{"queue":"q%d","payload":1}`},
	} {
		t.Run(string(limit), func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				const most = 200
				c.ok("SubmitTask", `{"queue":"q","payload":1,"maxAttempts":2}`)
				require.NoError(t, n.Admin().SetLimit(t.Context(), limit, most))
				for i := range most {
					c.send(t.Context(), call.method, fmt.Sprintf(call.body, i))
				}

				s := c.longSession()
				for range 2 {
					id := c.take(s, "q")
					refusal := c.fails("full", call.method, call.body, most)
					assert.Empty(t, refusal.Header().Get("Clatter-Overloaded"))
					c.ok("FinishTask", `{"reservation":%q,"error":%q}`, id, refusal.get("message"))
				}

				stats, err := openInts(t, n, workqueue.Config{}).Stats(t.Context())
				require.NoError(t, err)
				require.EqualValues(t, 1, stats.Dead)
			})
		})
	}
}
