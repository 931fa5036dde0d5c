package clients

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// hang is a queue with one worker, whose handler ignores all reasons to stop until the test releases it.
type hang struct {
	queue       string
	timeout     time.Duration
	cancel      bool
	concurrency int
	maxHung     string // the default if it is empty
	tasks       int    // that hang; 1 by default

	replaced bool // the next task runs meanwhile
}

var hangs = []hang{
	{queue: "timed-out-by-default", timeout: time.Second},
	{queue: "cancelled-by-default", cancel: true},
	{queue: "timed-out", timeout: time.Second, maxHung: "100", replaced: true},
	{queue: "cancelled", cancel: true, maxHung: "100", replaced: true},
	{queue: "slow", maxHung: "100"},
	{queue: "slow-within-its-timeout", timeout: time.Hour, maxHung: "100"},
	{queue: "concurrency-1", timeout: time.Second, concurrency: 1, maxHung: "100"},
	{queue: "at-the-limit", timeout: time.Second, maxHung: "1", tasks: 2},
	{queue: "timed-out-twice", timeout: time.Second, maxHung: "100", tasks: 2, replaced: true},
}

func TestWorkersOfAllLanguagesReplaceOnlyHandlersThatHang(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		a := startAgent(t)
		args := []string{"http://" + a.API}
		for _, h := range hangs {
			args = append(args, h.queue+"="+h.maxHung)
		}
		p, _ := launch(t, l.program(t, readFile(t, "scenarios"+l.extension), nil, args...))
		runHangs(t, join(t, a), hangs, func(hang, *workqueue.Queue[string]) {})
		require.Regexp(t, `hangs.* takes the next task`, p.Stderr.String())
		require.Regexp(t, `hangs.* blocks its worker`, p.Stderr.String())
		require.NoError(t, p.Stop(syscall.SIGTERM))
	})
	t.Run("go", func(t *testing.T) {
		t.Parallel()
		ctx, n := t.Context(), join(t, startAgent(t))
		var workers sync.WaitGroup
		t.Cleanup(workers.Wait)
		// Go has a fixed limit.
		common := slices.DeleteFunc(slices.Clone(hangs), func(h hang) bool { return h.maxHung == "1" })
		runHangs(t, n, common, func(h hang, q *workqueue.Queue[string]) {
			size := 2
			if h.maxHung == "" {
				size = 1
			}
			workers.Go(func() { _ = q.Handle(ctx, goHandler(ctx, n), workqueue.Workers{N: size}) })
			if size == 2 && h.concurrency == 0 { // a single worker is never replaced, so the second one is kept busy
				startHanging(limited(t), t, n, q)
			}
		})
	})
}

func runsOf(ctx context.Context, t *testing.T, n *node.Node, id workqueue.TaskID) int64 {
	runs, err := n.Counter(string(id)).Get(ctx)
	require.NoError(t, err)
	return runs
}

func startHanging(ctx context.Context, t *testing.T, n *node.Node, q *workqueue.Queue[string], opts ...workqueue.TaskOption) workqueue.TaskID {
	id, err := q.Submit(ctx, "hang", opts...)
	require.NoError(t, err)
	for runsOf(ctx, t, n, id) == 0 {
		pause(ctx, 50*time.Millisecond)
	}
	return id
}

func runHangs(t *testing.T, n *node.Node, hangs []hang, startWorker func(hang, *workqueue.Queue[string])) {
	ctx, queues, next := limited(t), stringQueues{}, map[string]workqueue.TaskID{}
	for _, h := range hangs {
		q, err := workqueue.Open[string](n, h.queue, workqueue.Config{Concurrency: h.concurrency})
		require.NoError(t, err)
		queues[h.queue] = q
		startWorker(h, q)
		opts := []workqueue.TaskOption{workqueue.MaxAttempts(1)}
		if h.timeout > 0 {
			opts = append(opts, workqueue.Timeout(h.timeout))
		}
		id := startHanging(ctx, t, n, q, opts...)
		if h.cancel {
			require.NoError(t, q.Cancel(ctx, id, "a test"))
		}
		for range cmp.Or(h.tasks, 1) - 1 {
			_, err = q.Submit(ctx, "hang", opts...)
			require.NoError(t, err)
		}
		next[h.queue], err = q.Submit(ctx, "")
		require.NoError(t, err)
	}
	awaitNext := func(h hang) {
		scenario{claim: h.queue, state: "done", result: "ok"}.requireEnd(ctx, t, queues[h.queue], next[h.queue])
	}
	for _, h := range hangs {
		if h.replaced {
			awaitNext(h)
		}
	}
	pause(ctx, 3*time.Second) // the others began earlier, but may lag by a renewal
	for _, h := range hangs {
		require.Equal(t, h.replaced, runsOf(ctx, t, n, next[h.queue]) > 0, h.queue)
	}
	_, err := n.Counter("released").Add(ctx, 1)
	require.NoError(t, err)
	for _, h := range hangs {
		awaitNext(h)
	}
}

// The handler moves its client's clock forward once it is told to stop, and reports whether the next task has started.
var outlivingWorker = map[string]string{
	"py": `
clock, ahead, replaced = time.monotonic, 0, threading.Event()
time.monotonic = lambda: clock() + ahead
def handle(task):
    global ahead
    if task.attempt > 1:
        replaced.set()
        time.sleep(3600)
    while task.valid:
        time.sleep(0.05)
    for ahead, patience in (int(sys.argv[3]), 1.5), (int(sys.argv[4]), None):
        print("replaced" if replaced.wait(patience) else "kept")
clatter.Client(sys.argv[1], token=sys.argv[2]).work("q", handle, max_hung=1)`,
	"js": `
import { setTimeout as sleep } from 'node:timers/promises';
const clock = performance.now.bind(performance);
let ahead = 0, replace;
const replaced = new Promise((resolve) => (replace = resolve));
performance.now = () => clock() + 1000 * ahead;
await new Client([process.argv[2]], { token: process.argv[3] }).work('q', async (task) => {
  if (task.attempt > 1) return replace('replaced'), sleep(3600000);
  while (task.valid) await sleep(50);
  ahead = Number(process.argv[4]);
  console.log(await Promise.race([replaced, sleep(1500, 'kept')]));
  ahead = Number(process.argv[5]);
  console.log(await replaced);
}, { maxHung: 1 });`,
}

func TestMaxHungReplacesAHandlerOneTTLAfterItsTimeoutOrACancellation(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		const hour = `,"timeoutMs":"3600000"`
		for name, c := range map[string]struct{ reason, message, timeout, keptAt, replacedAt string }{
			"cancelled":        {"lost", "task cancelled", hour, "0", "10"},
			"lost reservation": {"lost", "scripted", hour, "3000", "3610"},
			"restarted agent":  {"session-expired", "scripted", hour, "3000", "3610"},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				var attempts atomic.Int32
				urls := scriptedAgents(t, func(x exchange) {
					switch x.method {
					case "OpenSession":
						x.answer(`{"session":"1","ttlMs":10000}`)
					case "ReserveTask":
						x.answer(`{"task":{"reservation":"r","id":"d1","attempt":%d,"lastAttempt":false,"submittedUnixMs":"1","token":"7","validForMs":600000,"payloadJson":"1"%s}}`, attempts.Add(1), c.timeout)
					case "ExtendTask":
						x.w.Header().Set("Clatter-Reason", c.reason)
						x.w.WriteHeader(http.StatusBadRequest)
						x.answer(`{"message":%q}`, c.message)
					default:
						x.answer(renewed, 600000)
					}
				})

				_, next := launch(t, l.program(t, scriptSetup[l.name]+outlivingWorker[l.name], nil, urls[0], token, c.keptAt, c.replacedAt))
				require.Equal(t, []string{"kept", "replaced"}, []string{next(), next()})
			})
		}
	})
}

func TestAPythonHandlerThatReturnsLateWaitsForItsStandIn(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
second = threading.Event()
def handle(task):
    print(task.payload, "main" if threading.current_thread() is threading.main_thread() else "stand-in")
    if task.payload == 1:
        second.wait()
    if task.payload == 2:
        second.set()
        time.sleep(2)
        print("2 ends")
for n in 1, 2, 3:
    client.submit("q", n, timeoutMs=1000, maxAttempts=1)
clatter.Client(sys.argv[1]).work("q", handle, max_hung=1)`)
	require.Equal(t, []string{"1 main", "2 stand-in", "2 ends", "3 main"}, []string{next(), next(), next(), next()})
}

func TestAPythonStandInPausesIfTheHandlerNeedsItsOwnThread(t *testing.T) {
	t.Parallel()
	p, next := languages[0].script(t, startAgent(t), `
failed = threading.Event()
def handle(task):
    if threading.current_thread() is not threading.main_thread():
        failed.set()
        raise RuntimeError("another thread")
    if task.payload == 1:
        failed.wait()
        time.sleep(1)
    print(task.payload)
for n in 1, 2, 3:
    client.submit("q", n, timeoutMs=1000, maxAttempts=1)
clatter.Client(sys.argv[1]).work("q", handle, max_hung=1)`)
	require.Equal(t, []string{"1", "3"}, []string{next(), next()})
	require.NoError(t, p.Await("remove max_hung"))
}

// hangingWorker has the default TTL, and hangs in the first of its two tasks.
var hangingWorker = map[string]string{
	"py": `
for n in 1, 2:
    client.submit("q", n, timeoutMs=1000, maxAttempts=1)
clatter.Client(sys.argv[1]).work("q", lambda task: time.sleep(3600) if task.payload == 1 else print("next"), max_hung=1)`,
	"js": `
for (const n of [1, 2]) await client.submit('q', n, { timeoutMs: 1000, maxAttempts: 1 });
await new Client([process.argv[2]]).work('q', (task) => task.payload === 1 ? new Promise(() => setInterval(() => {}, 1000)) : console.log('next'), { maxHung: 1 });`,
}

func TestAReplacedHandlerDoesNotOutlastSIGTERM(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		p, next := l.script(t, startAgent(t), hangingWorker[l.name])
		require.Equal(t, "next", next())
		require.ErrorContains(t, p.Stop(syscall.SIGTERM), "terminated")
	})
}
