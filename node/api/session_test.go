package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestASilentCallerLosesAllThatItHas(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		s := c.session()
		c.ok("Lock", `{"session":%q,"name":"l"}`, s)
		c.ok("Campaign", `{"session":%q,"name":"e","value":"aGk="}`, s)
		c.ok("Put", `{"session":%q,"key":"k"}`, s)
		c.ok("RegisterService", `{"session":%q,"name":"db","addr":"127.0.0.1:1"}`, s)
		id := c.ok("SubmitTask", `{"queue":"q","payload":1,"maxAttempts":1}`).get("id")
		c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s)
		var last reply
		for range 6 {
			time.Sleep(4 * time.Second)
			last = c.ok("RenewSession", `{"session":%q}`, s)
		}
		require.Equal(t, "l", last.get("holds.1.name"))
		require.Equal(t, "aGk=", c.ok("GetLeader", `{"name":"e"}`).get("value"))

		_, err := n.Mutex("l").Lock(t.Context())
		require.NoError(t, err)
		require.WithinRange(t, time.Now(), last.promise().Add(time.Second), last.sent.Add(11*time.Second))
		c.fails("session-expired", "RenewSession", `{"session":%q}`, s)
		c.fails("not-found", "Get", `{"key":"k"}`)
		require.Equal(t, "true", c.ok("GetLeader", `{"name":"e"}`).get("vacant"))
		require.Equal(t, "[]", c.ok("LookupService", `{"name":"db"}`).get("instances"))
		require.Contains(t, c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("error"), "did not renew")
	})
}

func TestNobodyElseIsGrantedWithinAPromise(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	leave := func(d time.Duration) func(context.Context, *nodetest.Cluster, session.ID) {
		return func(ctx context.Context, c *nodetest.Cluster, _ session.ID) {
			ctx, cancel := context.WithTimeout(ctx, d)
			defer cancel()
			_ = c.Node(0).Leave(ctx) // a short one may fail
		}
	}
	for name, fault := range map[string]func(context.Context, *nodetest.Cluster, session.ID){
		"leave":       leave(time.Minute),
		"short leave": leave(2 * time.Second),
		"close":       func(_ context.Context, c *nodetest.Cluster, _ session.ID) { _ = c.Node(0).Close() },
		"restart":     func(_ context.Context, c *nodetest.Cluster, _ session.ID) { c.Crash(0); c.Restart(0) },
		"partition":   func(_ context.Context, c *nodetest.Cluster, _ session.ID) { c.Isolate(0) },
		"operator": func(ctx context.Context, c *nodetest.Cluster, id session.ID) {
			_ = c.Node(1).Admin().CloseSession(ctx, id, "") // or the grants below fail
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				cluster := nodetest.New(t, 3)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				c, rival := mount(t, cluster.Node(0), api.Config{}), cluster.Node(1)
				s := c.session()
				c.ok("SubmitTask", `{"queue":"q","payload":1}`)
				c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s)
				promise := c.ok("Lock", `{"session":%q,"name":"l"}`, s).promise()
				require.Greater(t, time.Until(promise), 5*time.Second)
				info, err := rival.Mutex("l").Info(ctx)
				require.NoError(t, err)
				q, err := workqueue.Open[int](rival, "q", workqueue.Config{})
				require.NoError(t, err)

				granted, over := make(chan error, 2), make(chan struct{})
				go func() { _, err := rival.Mutex("l").Lock(ctx); granted <- err }()
				go func() { _, err := q.Reserve(ctx, time.Minute); granted <- err }()
				go func() { fault(ctx, cluster, info.Holders[0].Session); close(over) }()
				defer func() { <-over }()
				for waiting := 2; waiting > 0; {
					select {
					case err := <-granted:
						require.NoError(t, err)
						require.Greater(t, time.Since(promise), time.Second)
						waiting--
					case <-time.After(time.Second):
						if r := c.send(ctx, "RenewSession", fmt.Sprintf(`{"session":%q}`, s)); r.promise().After(r.sent) {
							promise = r.promise()
						}
					}
				}
			})
		})
	}
}

func TestLeaveLetsCallersFinish(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		s := c.session()
		held := c.ok("Lock", `{"session":%q,"name":"l"}`, s).get("hold")
		waiter, watch := c.start("Lock", `{"session":%q,"name":"l"}`, s), c.start("Watch", `{}`)
		left, began := make(chan error, 1), time.Now()
		go func() { left <- n.Leave(t.Context()) }()
		require.Equal(t, "closing", (<-waiter).reason())
		require.Contains(t, (<-watch).Body.String(), `"reason":"closing"`)
		require.Equal(t, "true", c.ok("RenewSession", `{"session":%q}`, s).get("closing"))
		c.fails("closing", "OpenSession", "")
		c.ok("Put", `{"key":"k","guard":%q}`, held)
		c.ok("Unlock", `{"hold":%q}`, held)
		require.NoError(t, <-left)
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

func TestARevokedHoldIsNotRenewed(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		s := c.session()
		held := c.ok("Lock", `{"session":%q,"name":"l"}`, s).get("hold")
		require.NoError(t, n.Mutex("l").Revoke(t.Context(), 0, ""))
		time.Sleep(time.Second)
		r := c.ok("RenewSession", `{"session":%q}`, s)
		require.Equal(t, []string{"0", "true"}, []string{r.get("validForMs"), r.get("holds.0.revokeRequested")})
		c.fails("lost", "Put", `{"key":"k","guard":%q}`, held)
		c.ok("Unlock", `{"hold":%q}`, held)
		require.NotEqual(t, "0", c.ok("RenewSession", `{"session":%q}`, s).get("validForMs"))
	})
}

func TestARepeatedLockReturnsTheSameHold(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		other, s := c.session(), c.session()
		c.ok("Lock", `{"session":%q,"name":"l","shared":true}`, other)
		c.ok("Lock", `{"session":%q,"name":"l","shared":true,"waitMs":0}`, other)
		c.fails("locked", "Lock", `{"session":%q,"name":"l","waitMs":0,"requestId":"1"}`, s)
		c.fails("timeout", "Lock", `{"session":%q,"name":"l","waitMs":500,"requestId":"1"}`, s)
		const request = `{"session":%q,"name":"l","requestId":"1"}`
		first, second := c.start("Lock", request, s), c.start("Lock", request, s)
		c.ok("CloseSession", `{"session":%q}`, other)
		held := (<-first).get("hold")
		require.Equal(t, held, (<-second).get("hold"))
		c.fails("request-id-reused", "Campaign", request, s)
		c.fails("invalid", "FinishTask", `{"reservation":%q}`, held)
		c.ok("Unlock", `{"hold":%q}`, held)
		c.fails("lost", "Lock", request, s)

		c.ok("Lock", `{"session":%q,"name":"l","waitMs":0}`, s)
		c.ok("Unlock", `{"hold":%q}`, held)
		c.fails("locked", "Lock", `{"session":%q,"name":"l","waitMs":0}`, s)
	})
}
