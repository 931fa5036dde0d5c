package clients

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Each task passes its payload on in one of several ways, and has one attempt, so that any refusal shows.
var pipelines = map[string]string{
	"py": `
import contextvars
from concurrent.futures import ThreadPoolExecutor
own, other = sys.argv[1:]
pool = ThreadPoolExecutor()
def handle(task):
    way = task.payload[0]
    if way == "0": client.submit("second", task.payload)
    if way == "1": clatter.Client(own + "/").submit("second", task.payload)
    if way == "2": clatter.Client(other, own).submit("second", task.payload)
    if way == "3": pool.submit(task.call, "SubmitTask", queue="second", payload=task.payload).result()
    if way == "4": pool.submit(contextvars.copy_context().run, client.submit, "second", task.payload).result()
client.work("first", handle)`,
	"js": `
import { AsyncResource } from 'node:async_hooks';
const [own, other] = process.argv.slice(2), outside = new AsyncResource('pool');
await client.work('first', (task) => [
  () => client.submit('second', task.payload),
  () => new Client([own + '/']).submit('second', task.payload),
  () => new Client([other, own]).submit('second', task.payload),
  () => outside.runInAsyncScope(() => task.call('SubmitTask', { queue: 'second', payload: task.payload })),
  () => new Promise((resolve) => setTimeout(() => resolve(client.submit('second', task.payload)))),
][task.payload[0]]());`,
}

func TestAPipelineDrainsAFullCluster(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, own := limited(t), startAgent(t)
		other, n := startAgent(t, "--join", own.Addr, "--non-voter"), join(t, own)
		first, err := workqueue.Open[string](n, "first", workqueue.Config{})
		require.NoError(t, err)
		backlog := fillQueue(ctx, t, n, first)

		// The second stage starts late, so the cluster is full for every task of the first.
		launch(t, l.program(t, scriptSetup[l.name]+pipelines[l.name], nil, "http://"+own.API, "http://"+other.API))
		for i, id := range backlog {
			result, err := first.Wait(ctx, id)
			require.NoError(t, err)
			require.Equal(t, "done", result.State, "task %d: %s", i, result.Err)
		}

		l.script(t, own, map[string]string{"py": `client.work("second", lambda task: None)`, "js": `await client.work('second', () => {});`}[l.name])
		second, err := workqueue.Open[string](n, "second", workqueue.Config{})
		require.NoError(t, err)
		for done := 0; done != len(backlog); pause(ctx, 100*time.Millisecond) {
			stats, err := second.Stats(ctx)
			require.NoError(t, err)
			done = stats.Succeeded
		}
	})
}

// fillQueue submits tasks until the memory is full. Keys take most of it, which saves time.
func fillQueue(ctx context.Context, t *testing.T, n *node.Node, q *workqueue.Queue[string]) (backlog []workqueue.TaskID) {
	require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
	for i := range 39 {
		_, err := n.KV("ballast/").Put(ctx, fmt.Sprint(i), make([]byte, 1<<20))
		require.NoError(t, err)
	}

	for {
		id, err := q.Submit(ctx, strings.Repeat(fmt.Sprint(len(backlog)%5), 100_000), workqueue.MaxAttempts(1))
		if err != nil {
			require.ErrorIs(t, err, workqueue.ErrFull)
			require.GreaterOrEqual(t, len(backlog), 5)
			return backlog
		}
		backlog = append(backlog, id)
	}
}

const scriptedTask = `{"task":{"reservation":"%s","id":"d1","attempt":1,"lastAttempt":false,"submittedUnixMs":"1","token":"7","validForMs":600000,"payloadJson":"1"}}`

// scriptedWorker runs code against agents that grant tasks with the given reservations, and leave other calls to script.
func (l language) scriptedWorker(t *testing.T, code string, reservations []string, script func(exchange)) {
	var reserved atomic.Int32
	urls := scriptedAgents(t, func(x exchange) {
		switch x.method {
		case "OpenSession":
			x.answer(opened, 1)
		case "RenewSession", "ExtendTask", "CloseSession":
			x.answer(renewed, 600000)
		case "ReserveTask":
			if i := int(reserved.Add(1)); i <= len(reservations) {
				x.answer(scriptedTask, reservations[i-1])
			} else {
				<-x.r.Context().Done()
			}
		default:
			script(x)
		}
	})

	setup := map[string]string{
		"py": "import clatter, sys\nclient, stranger = (clatter.Client(url, token=sys.argv[1]) for url in sys.argv[2:])\n",
		"js": "import { Client } from './clatter.mjs';\n" +
			"const [client, stranger] = process.argv.slice(3).map((url) => new Client([url], { token: process.argv[2] }));\n",
	}
	launch(t, l.program(t, setup[l.name]+code, nil, token, urls[0], urls[1]))
}

func requireEvents(t *testing.T, events <-chan string, expected ...string) {
	t.Helper()
	ctx := limited(t)
	for _, want := range expected {
		select {
		case got := <-events:
			require.Equal(t, want, got)
		case <-ctx.Done():
			t.Fatalf("still waiting for %q", want)
		}
	}
}

var refusedHandlers = map[string]string{
	"py": `
import pickle
if sys.version_info < (3, 11):  # as the package exceptiongroup supplies it there
    class ExceptionGroup(Exception):
        exceptions = property(lambda self: tuple(self.args[1]))
refusals = []
def handle(task):
    try:
        (stranger if task.id == "elsewhere" else client).submit("next", 1)
    except clatter.Error as error:
        refusals.append(error)
        if task.id == "wrapped": raise RuntimeError("x" * 2000) from pickle.loads(pickle.dumps(error))
        if task.id == "nested": raise RuntimeError("cannot send")
        if task.id == "unrelated": raise RuntimeError("a bug") from None
    if task.id == "group": raise ExceptionGroup("several", [ValueError(), refusals[-1]])
    if task.id == "cycle":
        loop = ValueError()
        raise loop from loop
    raise refusals[0 if task.id == "earlier" else -1]
client.work("q", handle)`,
	"js": `
let earlier;
await client.work('q', async (task) => {
  const cause = await (task.id === 'elsewhere' ? stranger : client).submit('next', 1).catch((error) => error);
  const cycle = new Error();
  cycle.cause = cycle;
  earlier ??= cause;
  throw {
    wrapped: new Error('x'.repeat(2000), { cause }),
    nested: new Error('cannot send', { cause: { cause } }),
    unrelated: { get cause() { throw new Error(); } },
    group: new AggregateError([null, cause]),
    cycle,
    earlier,
  }[task.id] ?? cause;
});`,
}

func TestAClientReportsWhichFailuresALackOfRoomHasCaused(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ends := make(chan string, 100)
		tasks := strings.Fields("plain wrapped nested group elsewhere unrelated cycle earlier max-ready")
		l.scriptedWorker(t, refusedHandlers[l.name], tasks, func(x exchange) {
			if x.method == "SubmitTask" {
				if x.r.Header.Get("Clatter-Task") != "max-ready" {
					x.w.Header().Set("Clatter-Overloaded", "true")
				}
				x.refuse("full")
				return
			}

			ends <- fmt.Sprint(x.Reservation, " ", x.Overloaded)
			x.answer("{}")
		})

		requireEvents(t, ends, "plain true", "wrapped true", "nested true", "group true", "elsewhere true",
			"unrelated false", "cycle false", "earlier false", "max-ready false")
	})
}

func TestOnlyARunningHandlerNamesItsTaskAndOnlyToItsAgent(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		calls := make(chan string, 100)
		l.scriptedWorker(t, map[string]string{
			"py": `
from contextvars import copy_context
contexts = [copy_context()]
def handle(task):
    contexts.append(copy_context())
    if task.id == "second":
        for method, context in zip(["Producer", "Outlived", "Handler"], contexts):
            context.run(client.call, method)
        stranger.call("Stranger")
client.work("q", handle)`,
			"js": `
import { AsyncLocalStorage } from 'node:async_hooks';
const contexts = [AsyncLocalStorage.snapshot()];
await client.work('q', async (task) => {
  contexts.push(AsyncLocalStorage.snapshot());
  if (task.id !== 'second') return;
  for (const method of ['Producer', 'Outlived', 'Handler']) await contexts.shift()(() => client.call(method, {}));
  await stranger.call('Stranger', {});
});`,
		}[l.name], []string{"first", "second"}, func(x exchange) {
			calls <- x.method + ":" + x.r.Header.Get("Clatter-Task")
			x.answer("{}")
		})

		requireEvents(t, calls, "FinishTask:", "Producer:", "Outlived:", "Handler:second", "Stranger:")
	})
}
