package clients

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/api"
)

// interrupt stops and restarts agents until a worker has lost a lock, a leadership and a task that way.
// The worker keeps each for as long as its client allows, so an error of the client shows as an overlap.
func (c *cluster) interrupt(who string, signal syscall.Signal) {
	for kinds := []string{"lock", "election", "task"}; len(kinds) > 0; {
		c.awaitVoters()
		release := c.set("keep-" + who)
		leases := c.awaitKeeping(who, kinds)
		victim, _, _ := strings.Cut(leases[kinds[0]], "/")
		c.stop(victim, signal)
		kinds = slices.DeleteFunc(kinds, func(kind string) bool {
			if !strings.HasPrefix(leases[kind], victim+"/") {
				return false
			}
			c.await(who+" leaves its "+kind, func(h history) bool {
				require.NoError(c.t, h.overlap())
				return slices.Contains(h, event{who, "leaves", kind, leases[kind]})
			})
			return true
		})
		release()
		c.restart(victim)
	}
}

// awaitProgress waits until every worker has held the lock, has led and has completed a task once more.
func (c *cluster) awaitProgress() {
	before := len(c.read())
	for _, who := range []string{"py", "js", "go"} {
		c.await(who+" makes progress", func(h history) bool {
			held := func(name string) bool {
				return slices.ContainsFunc(h[before:].filter(who, "holds"), func(e event) bool { return e.name == name })
			}
			return held("lock") && held("election") && len(h[before:].filter(who, "completes")) > 0
		})
	}
}

// holdThroughGoNode takes a lock in each language through a node that is never stopped. It returns
// a function that checks that the clients have kept those locks.
func (c *cluster) holdThroughGoNode() (check func()) {
	handler, err := api.New(c.node, api.Config{})
	require.NoError(c.t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(c.t, err)
	go func() { _ = handler.Serve(listener, nil) }() // it ends with the node
	printed := map[string]string{}
	for _, l := range languages {
		_, next := l.probe(c.t, "lock", l.name, time.Minute, []string{"http://" + listener.Addr().String()})
		printed[l.name] = next()
	}
	return func() {
		for name, line := range printed {
			info, err := c.node.Mutex(name).Info(c.ctx)
			require.NoError(c.t, err)
			require.Len(c.t, info.Holders, 1)
			require.Equal(c.t, fmt.Sprint("has ", uint64(info.Holders[0].Token)), line)
		}
	}
}

func TestNoTaskIsLostAndNoHoldsOverlapWhileAgentsAreRestartedAndKilled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	produce, written := c.produce()
	stopProducing := c.loops(produce)
	c.loops(c.lock, c.lead, c.work)
	stop := map[string]func() error{}
	for _, l := range languages {
		stop[l.name] = l.worker(t, c.dir, nil, c.urls)
	}
	checkSteadyLocks := c.holdThroughGoNode()

	leader := c.awaitVoters()
	c.stop(leader, syscall.SIGKILL)
	c.restart(leader)
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		for _, l := range languages {
			t.Logf("%s: %v", l.name, signal)
			c.interrupt(l.name, signal)
		}
	}
	c.awaitProgress()

	c.set("drain")
	stopProducing()
	c.await("nobody submits", func(h history) bool { return len(h.filter("", "drains")) == len(languages) })
	require.NoError(t, c.audit())
	checkSteadyLocks()
	for _, l := range languages {
		last := event{l.name, "sees", sequenceKey(written.Load() - 1), "-"}
		c.await(l.name+" sees the last key", func(h history) bool { return slices.Contains(h, last) })
		for i, e := range c.read().filter(l.name, "sees") {
			require.Equal(t, sequenceKey(int64(i)), e.name, "the watch of %s", l.name)
		}
	}
	for _, l := range languages {
		require.NoError(t, stop[l.name](), "%s ends once its client is closed", l.name)
	}
	h := c.read()
	require.NoError(t, h.overlap())
	require.Empty(t, h.filter("", "crashes"))
	t.Logf("%d tasks, %d checks of holds, %d keys", len(h.filter("", "submits")), len(h.filter("", "holds")), written.Load())
}

// plantedFaults make a client ignore its deadline and failed renewals, and acknowledge a task whose handler has thrown.
var plantedFaults = map[string]map[string]string{
	"py": {
		`sent + grant["validForMs"] / 1000`:                                             "sent + 3600",
		"if error.reason in _GONE or time.monotonic() - renewed > self._ttl_ms / 1000:": "if False:",
		`return {"error": _brief(repr(error))}`:                                         "return {}",
	},
	"js": {
		"sent + Number(grant.validForMs)":                                      "Infinity",
		"failedWith(error, GONE) || performance.now() - renewed > this.#ttlMs": "false",
		"return { error: brief(String(error)) };":                              "return {};",
	},
}

func TestTheRecordExposesAFaultyClient(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		c := startCluster(t, 1)
		l.worker(t, c.dir, plantedFaults[l.name], c.urls)
		var loss error
		c.await("a task is lost", func(history) bool { loss = c.audit(); return loss != nil })
		require.ErrorContains(t, loss, "is lost")
		c.set("drain")

		c.set("keep-" + l.name)
		for c.read().overlap() == nil { // on a slow machine, the client may be told of a loss before the kill
			left := event{l.name, "leaves", "lock", c.awaitKeeping(l.name, []string{"lock"})["lock"]}
			c.stop("agent0", syscall.SIGKILL)
			c.restart("agent0")
			stop := c.loops(c.lock)
			c.await("holds overlap", func(h history) bool { return h.overlap() != nil || slices.Contains(h, left) })
			stop()
		}
	})
}
