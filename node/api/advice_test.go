package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// adviceCases provokes each reason in the manual's table of errors, and then takes its next step.
var adviceCases = map[string]func(*testing.T, advised){
	"unknown":           followUnknown,
	"no-quorum":         followNoQuorum,
	"closing":           followClosing,
	"timeout":           followTimeout,
	"locked":            followLocked,
	"conflict":          followConflict,
	"session-expired":   followSessionExpired,
	"wrong-node":        followWrongNode,
	"lost":              followLost,
	"version":           followVersion,
	"caller-limit":      followCallerLimit,
	"full":              followFull,
	"compacted":         followCompacted,
	"invalid":           followInvalid,
	"request-id-reused": followRequestIDReused,
	"not-found":         followNotFound,
	"denied":            followDenied,
	"unauthenticated":   followUnauthenticated,
}

// advised is one reason of the table.
type advised struct {
	reason string
	codes  []string
	seen   *bool
}

// provoke makes a call that must fail with this reason, and with a code that the manual gives for it.
func (a advised) provoke(c client, method, format string, args ...any) reply {
	c.t.Helper()
	r := c.send(c.t.Context(), method, fmt.Sprintf(format, args...))
	require.Equal(c.t, a.reason, r.reason(), "%s: %s", method, r.Body)
	require.Contains(c.t, a.codes, r.get("code"))
	*a.seen = true
	return r
}

// manualErrors returns the codes of each reason in the table.
func manualErrors(t *testing.T) map[string][]string {
	page, err := os.ReadFile("../../docs/reference/api.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| `clatter-reason` | Code | Next step |\n|---|---|---|\n")
	require.True(t, found, "docs/reference/api.md has no table of errors")
	table, _, _ = strings.Cut(table, "\n\n")
	words, codes := regexp.MustCompile("[a-z_-]+"), map[string][]string{}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		for _, reason := range words.FindAllString(cells[1], -1) {
			require.NotContains(t, codes, reason, "a second row for a reason needs its own case")
			codes[reason] = words.FindAllString(cells[2], -1)
		}
	}
	return codes
}

func TestEachNextStepOfTheManualWorks(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	table := manualErrors(t)
	require.ElementsMatch(t, slices.Collect(maps.Keys(table)), slices.Collect(maps.Keys(adviceCases)), "each reason in docs/reference/api.md needs a case")
	require.ElementsMatch(t, slices.Collect(maps.Keys(table)), api.Reasons(), "each reason needs a row in docs/reference/api.md")
	for reason, follow := range adviceCases {
		t.Run(reason, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				seen := false
				follow(t, advised{reason, table[reason], &seen})
				require.True(t, seen, "the case did not provoke its reason")
			})
		})
	}
}

const (
	lockL   = `{"session":%q,"name":"l"}`
	tryL    = `{"session":%q,"name":"l","waitMs":0}`
	inQueue = `{"session":%q,"queue":"q","waitMs":30000}`
	submit  = `{"queue":"q","payload":1}`
)

func alone(t *testing.T, cfg api.Config, opts ...nodetest.Option) (*node.Node, client) {
	n := nodetest.New(t, 1, opts...).Node(0)
	return n, mount(t, n, cfg)
}

// renewed opens a session, and renews it as the manual says until that fails or the test ends.
func (c client) renewed() string {
	s := c.session()
	go func() {
		for {
			select {
			case <-c.t.Context().Done():
				return
			case <-time.After(2 * time.Second):
			}
			if c.send(c.t.Context(), "RenewSession", fmt.Sprintf(`{"session":%q}`, s)).Code != http.StatusOK {
				return
			}
		}
	}()
	return s
}

// repeat makes a call once a second for as long as it fails with reason, and returns its success.
func (c client) repeat(reason, method, format string, args ...any) reply {
	c.t.Helper()
	for range 30 {
		r := c.send(c.t.Context(), method, fmt.Sprintf(format, args...))
		if r.reason() != reason {
			require.Equal(c.t, http.StatusOK, r.Code, "%s: %s", method, r.Body)
			return r
		}
		time.Sleep(time.Second)
	}
	require.FailNow(c.t, "the repeats do not end", "%s still says %s", method, reason)
	return reply{}
}

func followUnknown(t *testing.T, a advised) {
	cluster := nodetest.New(t, 3)
	leader := cluster.Index(cluster.WaitLeader(t.Context()))
	c := mount(t, cluster.Node(leader), api.Config{})
	s := c.ok("OpenSession", `{"ttlMs":120000}`).get("session")
	held := c.ok("Lock", lockL, s).get("hold")
	id := c.ok("SubmitTask", submit).get("id")
	task := c.ok("ReserveTask", inQueue, s).get("task.reservation")
	calls := [][2]string{
		{"AddCounter", `{"name":"c","delta":1,"requestId":"1"}`},
		{"Unlock", fmt.Sprintf(`{"hold":%q}`, held)},
		{"FinishTask", fmt.Sprintf(`{"reservation":%q}`, task)},
	}
	cluster.Isolate(leader)
	for _, call := range calls {
		a.provoke(c, call[0], "%s", call[1])
	}
	cluster.Heal()
	time.Sleep(5 * time.Second)
	for _, call := range calls {
		c.repeat("unknown", call[0], "%s", call[1])
	}
	require.Equal(t, "1", c.ok("GetCounter", `{"name":"c"}`).get("value"))
	require.Equal(t, "done", c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("state"))
	c.ok("Lock", tryL, s)
}

func followNoQuorum(t *testing.T, a advised) {
	cluster := nodetest.New(t, 3)
	c, other := mount(t, cluster.Node(0), api.Config{}), mount(t, cluster.Node(1), api.Config{})
	s := c.ok("OpenSession", `{"ttlMs":120000}`).get("session")
	cluster.Isolate(0)
	const add = `{"name":"c","delta":1}`
	a.provoke(c, "Lock", tryL, s)
	a.provoke(c, "AddCounter", add)
	require.Equal(t, "1", other.ok("AddCounter", add).get("value"))
	cluster.Heal()
	c.repeat("no-quorum", "Lock", tryL, s)
}

func followClosing(t *testing.T, a advised) {
	cluster := nodetest.New(t, 3)
	c, other := mount(t, cluster.Node(0), api.Config{}), mount(t, cluster.Node(1), api.Config{})
	s := c.renewed()
	c.ok("Lock", `{"session":%q,"name":"work"}`, s)
	left := make(chan error, 1)
	go func() { left <- cluster.Node(0).Leave(t.Context()) }()
	time.Sleep(2 * time.Second)
	a.provoke(c, "Lock", lockL, s)
	c.ok("CloseSession", `{"session":%q}`, s)
	require.NoError(t, <-left)
	s = other.session()
	other.ok("Lock", tryL, s)
	other.ok("Lock", `{"session":%q,"name":"work","waitMs":0}`, s)
}

// Go holders that wait without a limit keep the queue filled, so only a longer wait gets a turn.
func followTimeout(t *testing.T, a advised) {
	n, c := alone(t, api.Config{})
	for range 3 {
		go func() {
			for {
				held, err := n.Mutex("l").Lock(t.Context())
				if err != nil {
					return
				}
				select {
				case <-time.After(2 * time.Second):
				case <-t.Context().Done():
				}
				_ = held.Unlock(t.Context()) // it fails only when the test ends
			}
		}()
	}
	s := c.renewed()
	time.Sleep(time.Second)
	for range 2 {
		a.provoke(c, "Lock", `{"session":%q,"name":"l","waitMs":3000,"requestId":"1"}`, s)
	}
	c.ok("Lock", `{"session":%q,"name":"l","waitMs":10000,"requestId":"1"}`, s)
}

func followLocked(t *testing.T, a advised) {
	_, c := alone(t, api.Config{})
	c.ok("Lock", lockL, c.session())
	s := c.renewed()
	r := a.provoke(c, "Lock", `{"session":%q,"name":"l","waitMs":0,"requestId":"1"}`, s)
	require.Contains(t, r.get("message"), "wait_ms")
	c.ok("Lock", `{"session":%q,"name":"l","requestId":"1"}`, s)
}

func followConflict(t *testing.T, a advised) {
	_, c := alone(t, api.Config{})
	c.ok("Put", `{"key":"k"}`)
	const put = `{"key":"k","ifRevision":%q,"requestId":"1"}`
	a.provoke(c, "Put", put, "0")
	c.ok("Put", put, c.ok("Get", `{"key":"k"}`).get("revision"))

	c.ok("RegisterService", registerDB, c.session()) // by a process that then dies
	s := c.renewed()
	a.provoke(c, "RegisterService", registerDB, s)
	c.repeat("conflict", "RegisterService", registerDB, s)
}

func followSessionExpired(t *testing.T, a advised) {
	cluster := nodetest.New(t, 3)
	c := mount(t, cluster.Node(0), api.Config{})
	c.ok("SubmitTask", submit)
	var task string
	acquireAll := func(s string) {
		c.ok("RegisterService", registerDB, s)
		c.ok("Lock", lockL, s)
		c.ok("Campaign", lockL, s)
		task = c.ok("ReserveTask", inQueue, s).get("task.reservation")
		require.NotEmpty(t, task)
	}
	s := c.renewed()
	acquireAll(s)
	cluster.Crash(1, 2)
	time.Sleep(10 * time.Second)
	cluster.Restart(1, 2)
	a.provoke(c, "RenewSession", `{"session":%q}`, s)
	a.provoke(c, "FinishTask", `{"reservation":%q}`, task)
	acquireAll(c.renewed())
	c.ok("FinishTask", `{"reservation":%q}`, task)
	time.Sleep(10 * time.Second)
	require.NotEmpty(t, c.ok("LookupService", `{"name":"db"}`).get("instances.0"), "the end of the old session took the instance along")
}

func followWrongNode(t *testing.T, a advised) {
	cluster := nodetest.New(t, 3)
	c, other := mount(t, cluster.Node(0), api.Config{}), mount(t, cluster.Node(1), api.Config{})
	s := c.session()
	c.ok("Lock", lockL, s)
	a.provoke(other, "RenewSession", `{"session":%q}`, s)
	other.ok("Lock", lockL, other.renewed())
}

func followLost(t *testing.T, a advised) {
	n, c := alone(t, api.Config{})
	s := c.renewed()
	const take, guarded = `{"session":%q,"name":"l","waitMs":30000,"requestId":%q}`, `{"key":"k","guard":%q}`
	held := c.ok("Lock", take, s, "1").get("hold")
	require.NoError(t, n.Mutex("l").RevokeUnsafe(t.Context(), ""))
	a.provoke(c, "Put", guarded, held)
	c.ok("Unlock", `{"hold":%q}`, held)
	a.provoke(c, "Lock", take, s, "1")
	c.ok("Put", guarded, c.ok("Lock", take, s, "2").get("hold"))

	c.ok("SubmitTask", submit)
	const reserve = `{"session":%q,"queue":"q","leaseMs":1000,"waitMs":30000,"requestId":%q}`
	task := c.ok("ReserveTask", reserve, s, "3").get("task.reservation")
	time.Sleep(2 * time.Second)
	a.provoke(c, "ExtendTask", `{"reservation":%q}`, task)
	c.send(t.Context(), "FinishTask", fmt.Sprintf(`{"reservation":%q,"snoozeMs":0}`, task)) // it may say lost again
	c.ok("FinishTask", `{"reservation":%q}`, c.ok("ReserveTask", reserve, s, "4").get("task.reservation"))
}

func followVersion(t *testing.T, a advised) {
	network := memnet.New(1)
	start := func(level int, cfg node.Config) *node.Node {
		cfg.FinalizeAfter, cfg.Logger = node.FinalizeManually, slog.New(slog.DiscardHandler)
		n, err := node.Start(seam.With(t.Context(), seam.Env{Listen: network.Listen, BuildLevel: level}), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = n.Close() })
		return n
	}
	older := start(version.Oldest, node.Config{Name: "older", Listen: "127.0.0.1:7946", Expect: 1})
	require.NoError(t, older.Ready(t.Context()))
	c := mount(t, start(version.Newest, node.Config{Name: "api", Listen: "127.0.0.2:7946", Join: []string{older.Addr()}, NonVoter: true}), api.Config{})

	a.provoke(c, "Scan", `{}`)
	require.NoError(t, older.Admin().Finalize(t.Context()))
	c.ok("Scan", `{}`)
}

func followCallerLimit(t *testing.T, a advised) {
	_, c := alone(t, api.Config{MaxSessions: 1, MaxStreams: 1})
	s := c.session()
	require.Contains(t, a.provoke(c, "OpenSession", "").get("message"), "sessions")
	c.ok("CloseSession", `{"session":%q}`, s)
	s = c.session()

	ctx, endWatch := context.WithCancel(t.Context())
	go c.send(ctx, "Watch", "")
	time.Sleep(time.Second)
	a.provoke(c, "Lock", lockL, s)
	endWatch()
	c.repeat("caller-limit", "Lock", lockL, s)

	c.ok("LookupService", `{"name":"a"}`)
	a.provoke(c, "LookupService", `{"name":"b"}`)
	time.Sleep(time.Minute + time.Second)
	c.ok("LookupService", `{"name":"b"}`)
}

func followFull(t *testing.T, a advised) {
	n, c := alone(t, api.Config{})
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeys, 1))
	const put = `{"key":%q,"requestId":%[1]q}`
	c.ok("Put", put, "a")
	require.Contains(t, a.provoke(c, "Put", put, "b").get("message"), node.LimitKeys)
	c.ok("Delete", `{"key":"a"}`)
	c.ok("Put", put, "b")
	a.provoke(c, "Put", put, "c")
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeys, 2))
	c.ok("Put", put, "c")

	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitQueuePendingBytes, 2000))
	large := fmt.Sprintf(`{"queue":"q","payload":%q,"requestId":"%%s"}`, strings.Repeat("x", 1200))
	c.ok("SubmitTask", large, "1")
	a.provoke(c, "SubmitTask", large, "2")
	c.ok("FinishTask", `{"reservation":%q}`, c.ok("ReserveTask", inQueue, c.session()).get("task.reservation"))
	c.ok("SubmitTask", large, "2")
}

func followCompacted(t *testing.T, a advised) {
	n, c := alone(t, api.Config{})
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitHistoryChanges, 2))
	first := c.ok("Put", `{"key":"k"}`).get("revision")
	for range 10 {
		c.ok("Put", `{"key":"k"}`)
	}
	a.provoke(c, "Watch", `{"afterRevision":%q}`, first)
	w := c.watch("Watch", "")
	require.Regexp(t, `(?s)INIT.*SYNCED`, w.take())
}

func followInvalid(t *testing.T, a advised) {
	_, c := alone(t, api.Config{})
	bounds := regexp.MustCompile(`must be (\d+) to`).FindStringSubmatch(a.provoke(c, "OpenSession", `{"ttlMs":1}`).get("message"))
	require.Len(t, bounds, 2)
	c.ok("OpenSession", `{"ttlMs":%s}`, bounds[1])
	require.Contains(t, a.provoke(c, "put", `{"key":"k"}`).get("message"), "clatter.proto")
	c.ok("Put", `{"key":"k"}`)
}

func followRequestIDReused(t *testing.T, a advised) {
	_, c := alone(t, api.Config{})
	const add, take = `{"name":"c","delta":%d,"requestId":%q}`, `{"session":%q,"name":%q,"requestId":%q}`
	c.ok("AddCounter", add, 1, "1")
	a.provoke(c, "AddCounter", add, 2, "1")
	require.Equal(t, "3", c.ok("AddCounter", add, 2, "2").get("value"))
	s := c.session()
	c.ok("Lock", take, s, "a", "3")
	a.provoke(c, "Lock", take, s, "b", "3")
	c.ok("Lock", take, s, "b", "4")
}

func followNotFound(t *testing.T, a advised) {
	_, c := alone(t, api.Config{})
	a.provoke(c, "Get", `{"key":"k"}`)
	c.ok("Put", `{"key":"k"}`)
	c.ok("Get", `{"key":"k"}`)

	a.provoke(c, "WaitTask", `{"queue":"q","id":"1"}`)
	id := c.ok("SubmitTask", submit).get("id")
	c.ok("FinishTask", `{"reservation":%q}`, c.ok("ReserveTask", inQueue, c.session()).get("task.reservation"))
	c.ok("WaitTask", `{"queue":"q","id":%q}`, id)
}

func followDenied(t *testing.T, a advised) {
	var granted atomic.Bool
	_, c := alone(t, byHeader, nodetest.Configure(func(_ int, cfg *node.Config) {
		cfg.Authorize = node.AuthorizeFunc(func(access node.Access) error {
			policy := node.Policy{{Nodes: []string{cfg.Name}, Vote: true}, {Nodes: []string{"alice"}, Read: []string{"k"}}}
			if granted.Load() {
				policy[1].Write = []string{"k"}
			}
			return policy.Authorize(access)
		})
	}))
	const put = `{"key":"k","requestId":"1"}`
	require.Regexp(t, `alice.* write .*"k"`, a.provoke(c, "Put", put).get("message"))
	granted.Store(true)
	c.ok("Put", put)
}

func followUnauthenticated(t *testing.T, a advised) {
	_, c := alone(t, api.Config{Authenticate: func(r *http.Request) (string, error) {
		if r.Header.Get("Caller") != "bob" {
			return "", errors.New("unknown token")
		}
		return "bob", nil
	}})
	a.provoke(c, "Put", `{"key":"k"}`)
	c.as("bob").ok("Put", `{"key":"k"}`)
}
