package clients

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAWorkerOutlastsTheBriefRefusalsOfAProxy(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		refusals := make(chan int, 3)
		for _, status := range []int{http.StatusNotFound, http.StatusRequestTimeout, http.StatusTooManyRequests} {
			refusals <- status
		}
		_, next := l.probe(t, "work", "q", longTTL, scriptedAgents(t, func(x exchange) {
			switch {
			case x.method == "OpenSession":
				x.answer(opened, 1)
			case x.method != "ReserveTask":
				x.answer(renewed, 600000)
			case len(refusals) > 0:
				x.w.WriteHeader(<-refusals)
			default:
				x.answer(`{"task":{"reservation":"r","id":"d1","attempt":1,"token":"7","validForMs":600000,"payloadJson":"\"wait\""}}`)
			}
		}))
		require.Equal(t, "has 7", next())
	})
}

func TestAWrongURLFailsAtOnce(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var calls atomic.Int32
		_, next := l.probe(t, "work", "q", longTTL, scriptedAgents(t, func(x exchange) {
			calls.Add(1)
			http.NotFound(x.w, x.r)
		}))
		require.Equal(t, "fails invalid unknown", next())
		require.EqualValues(t, 1, calls.Load())
	})
}

func TestAFieldWorksInBothSpellingsAndAnUnknownOneIsRefused(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		_, next := l.script(t, startAgent(t), map[string]string{
			"py": `
def show(run):
    try:
        print(run())
    except Exception as error:
        print(getattr(error, "reason", type(error).__name__))
with client.lock("l"):
    for options in {"wait_ms": 100}, {"waitMs": 100}, {"wait": 100}, {"wait_ms": 1, "waitMs": 2}:
        show(lambda: client.lock("l", **options).__enter__())
for options in {"request_id": "a"}, {"requestId": "a"}, {"requestId": None}:
    show(lambda: client.call("AddCounter", name="c", delta=1, **options)["value"])
show(lambda: client.work("q", print, deadline=1))
show(lambda: clatter.Client(sys.argv[1], lease=1))`,
			"js": `
const show = (run) => Promise.resolve().then(run).then(console.log, (error) => console.log(error.reason ?? error.name));
await client.lock('l', async () => {
  for (const options of [{ wait_ms: 100 }, { waitMs: 100 }, { wait: 100 }, { wait_ms: 1, waitMs: 2 }]) await show(() => client.lock('l', () => 'has', options));
});
for (const options of [{ request_id: 'a' }, { requestId: 'a' }, { requestId: null }]) {
  await show(async () => (await client.call('AddCounter', { name: 'c', delta: 1, ...options })).value);
}
await show(() => client.work('q', console.log, { maxHung: -1 }));
await show(() => client.work('q', console.log, { max_hung: -1 }));`,
		}[l.name])
		for i, want := range []string{"timeout", "timeout", "invalid", "invalid", "1", "1", "2", "TypeError", "TypeError"} {
			require.Equal(t, want, next(), "line %d", i)
		}
	})
}

func TestNodeReportsUnknownOptionsWithoutTheirValues(t *testing.T) {
	t.Parallel()
	_, next := launch(t, languages[1].program(t, `
import { Client } from './clatter.mjs';
console.warn = console.log;
const agents = ['http://127.0.0.1:1'], log = (what) => console.log('own:', what);
const config = { log, ttl: 1, db_url: 'secret', dbUrl: 'secret', get lazy() { throw new Error(); } };
for (let i = 0; i < 3; i++) new Client(agents, config);
new Client(agents, { log, ttlMs: 1, ttl_ms: 2 });
new Client(agents, { log: 'debug', '%s\n': 'secret' });
new Client(agents, 'secret');

const client = new Client(agents, Object.create({ log }));
client.close();
for (const options of [{ timeout_ms: 1, maxHung: 0 }, { timeout: 1 }, 5]) await client.work('q', () => {}, options).catch((error) => console.log(String(error)));

let lines = 0;
for (let i = 0; i < 1000; i++) new Client(agents, { log: () => lines++, [i]: 1 });
console.log(lines < 100 ? 'limited' : 'flooded');`, nil))

	for _, want := range []string{
		`own: new Client ignores "ttl", "db_url", "dbUrl", "lazy"`,
		`own: new Client ignores "ttl_ms"`,
		`clatter: new Client ignores "%s\n": its options are token, tls, ttlMs, log`,
		`clatter: new Client ignores its options: pass an object with any of token, tls, ttlMs, log`,
		`TypeError: work does not understand "timeout": its options are timeoutMs, maxHung`,
		`TypeError: work does not understand its options: pass an object with any of timeoutMs, maxHung`,
		`limited`,
	} {
		require.Equal(t, want, next())
	}
}

func TestALimitedWaitContinuesWithItsRemainingTimeAfterARestartOfTheAgent(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var sessions atomic.Int32
		urls := scriptedAgents(t, func(x exchange) {
			switch {
			case x.method == "OpenSession":
				x.answer(opened, sessions.Add(1))
			case x.method != "Lock":
				x.answer(renewed, 600000)
			case x.Session == "1":
				pause(x.r.Context(), time.Second)
				x.refuse("session-expired")
			default:
				assert.Less(t, x.WaitMs, 599_000)
				assert.NotEmpty(t, x.RequestID)
				x.answer(granted, "7", 600000)
			}
		})
		_, next := launch(t, l.program(t, scriptSetup[l.name]+map[string]string{
			"py": `with clatter.Client(sys.argv[1], token=sys.argv[2]).lock("l", waitMs=600000, requestId=None): print("has")`,
			"js": `await new Client([process.argv[2]], { token: process.argv[3] }).lock('l', () => console.log('has'), { waitMs: 600000, requestId: null });`,
		}[l.name], nil, urls[0], token))
		require.Equal(t, "has", next())
	})
}
