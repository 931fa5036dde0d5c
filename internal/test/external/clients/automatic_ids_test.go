package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// A shop program runs one step, with names of its own. It counts a refused visit instead of ending.
var shopPrograms = map[string]string{
	"py": `
name, step, *ids = sys.argv[2:]
def count(*_):
    for counter in "abc":
        client.call("AddCounter", name=f"{name}/{counter}", delta=1)
def succeeds(method, **fields):
    try:
        return client.call(method, **fields).get("allowed", True)
    except clatter.Error:
        return False
if step == "pay":
    print(*(client.call("AddCounter", name=f"{name}/paid", delta=1, requestId=id)["value"] for id in ids))
if step == "visit":
    print(sum(
        succeeds("Allow", name=name, key="ada", rate=1, perMs=3600000, burst=1000)
        + succeeds("AddCounter", name=f"{name}/visits", delta=1)
        + succeeds("Put", key=f"{name}/cart", value="AAAA")
        for _ in range(15)))
if step == "work":
    client.work(name, count)`,
	"js": `
const [name, step, ...ids] = process.argv.slice(3);
const succeeds = (method, fields) => client.call(method, fields).then((answer) => answer.allowed ?? true, () => false);
if (step === 'pay') {
  const values = [];
  for (const requestId of ids) values.push((await client.call('AddCounter', { name: name + '/paid', delta: 1, requestId })).value);
  console.log(values.join(' '));
}
if (step === 'visit') {
  let calls = 0;
  for (let i = 0; i < 15; i++) {
    calls += await succeeds('Allow', { name, key: 'ada', rate: 1, perMs: 3600000, burst: 1000 });
    calls += await succeeds('AddCounter', { name: name + '/visits', delta: 1 });
    calls += await succeeds('Put', { key: name + '/cart', value: 'AAAA' });
  }
  console.log(String(calls));
}
if (step === 'work') {
  await client.work(name, async () => {
    for (const counter of 'abc') await client.call('AddCounter', { name: name + '/' + counter, delta: 1 });
  });
}`,
}

// A shop is a program with one client. Its queue and its counters have its name.
type shop struct {
	language
	name  string
	agent agent
	ids   []string // that the program chooses, and that the cluster must keep for an hour
	queue *workqueue.Queue[int]
}

// openShops returns a shop for each language.
func openShops(t *testing.T, n *node.Node, agents []agent) (shops []shop) {
	for i, l := range languages {
		shops = append(shops, shop{language: l, name: l.name + "-shop", ids: []string{l.name + "-order-1", fmt.Sprint(i, chosenUUID[1:])}})
	}

	for i := range shops {
		s := &shops[i]
		s.agent = agents[i%len(agents)]
		var err error
		s.queue, err = workqueue.Open[int](n, s.name, workqueue.Config{})
		require.NoError(t, err)
	}
	return shops
}

// begin starts a step, and returns a function that reads its output.
func (s shop) begin(t *testing.T, step string) func() string {
	args := append([]string{"http://" + s.agent.API, s.name, step}, s.ids...)
	source := scriptSetup[s.language.name] + shopPrograms[s.language.name]
	_, next := launch(t, s.program(t, source, nil, args...))
	return next
}

// visitAndPay checks that all plain calls succeed, and that each payment has taken effect once.
func visitAndPay(t *testing.T, n *node.Node, shops []shop, when string) {
	var visited, paid []func() string
	for _, s := range shops {
		visited, paid = append(visited, s.begin(t, "visit")), append(paid, s.begin(t, "pay"))
	}

	for i, s := range shops {
		assert.Equal(t, "45", visited[i](), "successful calls of %s %s", s.name, when)
		assert.Equal(t, strings.Join([]string{"1", "2"}[:len(s.ids)], " "), paid[i](), "payments of %s %s", s.name, when)

		payments, err := n.Counter(s.name + "/paid").Get(t.Context())
		require.NoError(t, err)
		assert.EqualValues(t, len(s.ids), payments, "payments of %s %s", s.name, when)
	}
}

// startVoters starts three agents, and returns them with a Go node once they all vote.
func startVoters(ctx context.Context, t *testing.T) ([]agent, *node.Node) {
	agents := []agent{startAgent(t, "--dir", t.TempDir())}
	for range 2 {
		agents = append(agents, startAgent(t, "--dir", t.TempDir(), "--join", agents[0].Addr))
	}

	n := join(t, agents...)
	for {
		if status, err := n.Status(ctx); err == nil && len(status.Voters) == len(agents) {
			return agents, n
		}
		require.True(t, pause(ctx, 100*time.Millisecond), "still waiting for three voters")
	}
}

// useUpFreeIDs stores more named calls than the room of their own, which a full cluster still admits.
func useUpFreeIDs(ctx context.Context, t *testing.T, n *node.Node) {
	var wg sync.WaitGroup
	for i := range 2000 {
		wg.Go(func() {
			_, err := n.KV("").Put(ctx, "named", nil, kv.OnceKey(fmt.Sprint(i)))
			assert.NoError(t, err)
		})
	}
	wg.Wait()
}

// fillReserve stores keys as accepted work, until even that is refused.
func fillReserve(ctx context.Context, t *testing.T, n *node.Node) {
	q, err := workqueue.Open[int](n, "accepted", workqueue.Config{})
	require.NoError(t, err)
	_, err = q.Submit(ctx, 0)
	require.NoError(t, err)
	task, err := q.Reserve(ctx, patience)
	require.NoError(t, err)

	for i, size := 0, 1<<20; size > 0; i++ {
		if _, err := n.KV("filler/").Put(task.Context(), fmt.Sprint(i), make([]byte, size)); err != nil {
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			size /= 4
		}
	}
	require.NoError(t, task.Ack(ctx))
}

// memoryShare returns the part of memory_bytes that is used.
func memoryShare(t *testing.T, n *node.Node) float64 {
	limits, err := n.Admin().Limits(t.Context())
	require.NoError(t, err)
	memory := limits[slices.IndexFunc(limits, func(l node.LimitUsage) bool { return l.Name == node.LimitMemoryBytes })]
	return float64(memory.Used) / float64(memory.Max)
}

func TestAutomaticRequestIDsDoNotStopProgramsInAFullCluster(t *testing.T) {
	t.Parallel()
	ctx, tasks := limited(t), testsize.Pick(100, 4900) // for each shop
	agents, n := startVoters(ctx, t)
	shops := openShops(t, n, agents)
	visitAndPay(t, n, shops, "with room")

	for _, s := range shops {
		_, err := s.queue.SubmitSlice(ctx, make([]int, tasks))
		require.NoError(t, err)
		for _, counter := range []string{"/a", "/b", "/c"} {
			_, err := n.Counter(s.name+counter).Add(ctx, 1)
			require.NoError(t, err)
		}
	}
	useUpFreeIDs(ctx, t, n)
	require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
	fillReserve(ctx, t, n)
	peak := memoryShare(t, n)
	require.Greater(t, peak, 0.77)
	visitAndPay(t, n, shops, "in a full cluster")

	// The memory limits the automatic IDs of one minute to a little more than this. Only the long run can reach it.
	const idsPerMinute = 15_000
	mayBeRefused := 3*tasks*len(shops) > idsPerMinute

	began, start, repeats := time.Now(), peak, int64(0)
	for _, s := range shops {
		s.begin(t, "work")
	}
	for _, s := range shops {
		for stats := (workqueue.Stats{}); stats.Succeeded < tasks; {
			require.True(t, pause(ctx, 100*time.Millisecond), "%s has finished %d of %d tasks", s.name, stats.Succeeded, tasks)
			var err error
			stats, err = s.queue.Stats(t.Context())
			require.NoError(t, err)
			require.True(t, stats.Retry == 0 && (mayBeRefused || stats.Scheduled == 0), "%s was refused after %d tasks", s.name, stats.Succeeded)
			peak = max(peak, memoryShare(t, n))
		}

		for _, counter := range []string{"/a", "/b", "/c"} {
			value, err := n.Counter(s.name + counter).Get(ctx)
			require.NoError(t, err)
			require.GreaterOrEqual(t, value, int64(1+tasks), s.name+counter)
			repeats += value - int64(1+tasks)
		}
	}
	t.Logf("%d tasks took %v and repeated %d additions; the memory began at %.1f%% and peaked at %.1f%%",
		tasks*len(shops), time.Since(began), repeats, 100*start, 100*peak)

	require.True(t, mayBeRefused || repeats == 0, "%d additions were repeated", repeats)
	require.Less(t, peak, 1.0)

	// After a minute the cluster may forget automatic IDs, but not those of the programs.
	time.Sleep(testsize.Pick(0, 65*time.Second))
	visitAndPay(t, n, shops, "after the backlog")
}
