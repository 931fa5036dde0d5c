package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
)

// openStream receives a watch until the test ends.
type openStream struct {
	*httptest.ResponseRecorder
	mu   sync.Mutex
	text strings.Builder
}

func (s *openStream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

// take returns what has arrived since the last call.
func (s *openStream) take() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.text.Reset()
	return s.text.String()
}

func (s *openStream) takeLines() []string { return slices.Collect(strings.Lines(s.take())) }

func (c client) watch(method, body string) *openStream {
	s := &openStream{ResponseRecorder: httptest.NewRecorder()}
	req := httptest.NewRequestWithContext(c.t.Context(), http.MethodPost, "http://localhost"+api.Path+method, strings.NewReader(body))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("Content-Type", "application/json")
	go c.h.ServeHTTP(s, req)
	time.Sleep(time.Second)
	return s
}

// The manual lets a caller give up after 30 s of silence, and nginx cuts a stream after 60 s.
func TestAnIdleStreamRepeatsItsLastMessage(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		streams := []*openStream{c.watch("WatchLeader", `{"name":"e"}`), c.watch("WatchService", `{"name":"db"}`)}
		keys, s := c.watch("Watch", ""), c.renewed()
		repeats := func() {
			time.Sleep(time.Second)
			var last []string
			for _, w := range streams {
				lines := w.takeLines()
				require.Len(t, lines, 1)
				last = append(last, lines[0])
			}
			keys.take()
			time.Sleep(21 * time.Second)
			for i, w := range streams {
				require.Equal(t, []string{last[i], last[i]}, w.takeLines())
			}
			require.Contains(t, keys.take(), "SYNCED")
		}
		repeats()
		c.ok("Campaign", `{"session":%q,"name":"e","value":"aGk="}`, s)
		c.ok("RegisterService", registerDB, s)
		repeats()
		c.ok("CloseSession", `{"session":%q}`, s)
		repeats()
	})
}

func TestACutOffNodeDoesNotRepeatAnOldLeader(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c, other := mount(t, cluster.Node(0), api.Config{}), mount(t, cluster.Node(1), api.Config{})
		s := other.ok("OpenSession", `{"ttlMs":120000}`).get("session")
		held := other.ok("Campaign", `{"session":%q,"name":"e","value":"b2xk"}`, s).get("hold")
		leaders, instances := c.watch("WatchLeader", `{"name":"e"}`), c.watch("WatchService", `{"name":"db"}`)
		require.Contains(t, leaders.take(), "b2xk")
		instances.take()
		cluster.Isolate(0)
		other.ok("Resign", `{"hold":%q}`, held)
		other.ok("Campaign", `{"session":%q,"name":"e","value":"bmV3"}`, s)
		time.Sleep(22 * time.Second)
		require.Empty(t, leaders.take())
		require.Contains(t, instances.take(), `"instances"`)
		cluster.Heal()
		time.Sleep(25 * time.Second)
		require.Regexp(t, `^.*"vacant": ?true.*\n(.*bmV3.*\n){2,}$`, leaders.take())
	})
}

func TestWaitsEndWithTheirSessionWithoutAQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := mount(t, cluster.Node(0), api.Config{})
		holder := c.ok("OpenSession", `{"ttlMs":120000}`).get("session")
		c.ok("Lock", lockL, holder)
		c.ok("Campaign", lockL, holder)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // a caller's deadline replaces the usual 10 s
		defer cancel()
		calls := map[string]chan reply{}
		begin := func(when, s string) {
			for method, format := range map[string]string{
				"Lock": lockL, "Campaign": lockL, "ReserveTask": `{"session":%q,"queue":"q"}`, "RegisterService": registerDB,
			} {
				if method != "RegisterService" || when != "before" {
					done := make(chan reply, 1)
					calls[method+" "+when] = done
					go func() { done <- c.send(ctx, method, fmt.Sprintf(format, s)) }()
				}
			}
			time.Sleep(time.Second)
		}
		lost, closed := c.renewed(), c.ok("OpenSession", `{"ttlMs":120000}`).get("session")
		begin("before", lost)
		cluster.Isolate(0)
		time.Sleep(2 * time.Second)
		begin("after", lost)
		begin("in a closed session", closed)
		c.start("CloseSession", `{"session":%q}`, closed)
		time.Sleep(10 * time.Second)
		for name, call := range calls {
			require.Len(t, call, 1, name)
			require.Equal(t, "session-expired", (<-call).reason(), name)
		}
	})
}

func TestALimitedWaitAnswersInTimeWithoutAQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		leader := cluster.Index(cluster.WaitLeader(t.Context()))
		c := mount(t, cluster.Node(leader), api.Config{})
		s, id := c.ok("OpenSession", `{"ttlMs":120000}`).get("session"), c.ok("SubmitTask", submit).get("id")
		cluster.Isolate(leader)
		try := c.start("Lock", tryL, s) // it is in the leader's log
		limited := []<-chan reply{
			c.start("Lock", `{"session":%q,"name":"m","waitMs":1}`, s), c.start("Campaign", tryL, s),
			c.start("ReserveTask", `{"session":%q,"queue":"q","waitMs":0}`, s), c.start("WaitTask", `{"queue":"q","id":%q,"waitMs":0}`, id),
		}
		time.Sleep(2 * time.Second)
		for i, call := range limited {
			require.Len(t, call, 1, "call %d", i)
		}
		time.Sleep(8 * time.Second)
		require.Len(t, try, 1)
		require.Equal(t, "no-quorum", (<-try).reason())
	})
}

func TestARenewalAfterALongWaitGivesTimeToWork(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		c.ok("Campaign", lockL, c.ok("OpenSession", `{"ttlMs":100000}`).get("session"))
		s := c.renewed()
		require.True(t, c.ok("Campaign", lockL, s).promise().Before(time.Now()))
		require.Greater(t, time.Until(c.ok("RenewSession", `{"session":%q}`, s).promise()), 4*time.Second)
	})
}

func TestACallerReplacesOnlyItsOwnInstanceOfAnEndedSession(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := mount(t, cluster.Node(0), byHeader)
		const at = `{"session":%q,"name":%q,"addr":"127.0.0.1:%d"}`
		s := c.renewed()
		c.ok("RegisterService", at, s, "db", 1)
		c.ok("DrainService", `{"registration":%q}`, c.ok("RegisterService", at, s, "db", 2).get("registration"))
		cluster.Isolate(0)
		time.Sleep(9 * time.Second)
		cluster.Heal()
		c.fails("session-expired", "RenewSession", `{"session":%q}`, s)
		bob := c.as("bob")
		bob.fails("conflict", "RegisterService", at, bob.session(), "db", 2)
		s = c.renewed()
		c.ok("RegisterService", at, s, " DB", 2)
		c.fails("conflict", "RegisterService", at, s, "db", 2)
		time.Sleep(12 * time.Second)
		list := c.ok("LookupService", `{"name":"db"}`)
		require.Equal(t, []string{"127.0.0.1:2", ""}, []string{list.get("instances.0.addr"), list.get("instances.1")})
	})
}

func TestAWatchNamesItsCluster(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		clusterOf := func(c client, request string) string {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r := c.send(ctx, "Watch", request)
			r.Body.Truncate(strings.Index(r.Body.String(), "\n"))
			return r.get("cluster")
		}
		other := mount(t, nodetest.Single(t), api.Config{})
		require.Equal(t, clusterOf(c, ""), clusterOf(c, `{"afterRevision":"1"}`))
		require.NotEqual(t, clusterOf(c, ""), clusterOf(other, ""))
	})
}
