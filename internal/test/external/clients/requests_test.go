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
				x.answer(`{"task":{"reservation":"r","id":"d1","attempt":1,"lastAttempt":false,"submittedUnixMs":"1","token":"7","validForMs":600000,"payloadJson":"\"wait\""}}`)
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

func TestNodeRefusesOptionsThatItWouldIgnoreAndShowsNoValue(t *testing.T) {
	t.Parallel()
	_, next := languages[1].script(t, startAgent(t), `
const show = (run) => Promise.resolve().then(run).then(() => console.log('accepted'), (error) => console.log(String(error)));
const agents = [process.argv[2]];
for (const options of [{ ttl: 1, db_url: 'secret', get lazy() { throw new Error(); } }, { ttlMs: 1, ttl_ms: 2 }, 'secret', { ttl_ms: 1 }]) {
  await show(() => new Client(agents, options));
}
await show(() => client.lock('l', () => {}, 100));
await show(() => client.submit('q', 1, 100));
await show(() => client.submit('q', 1, { delayMs: NaN }));
await show(() => client.lock('l', () => {}, { waitMs: Infinity }));
client.close();
for (const options of [{ timeout_ms: 1, maxHung: 0 }, { timeout: 1 }, { timeoutMs: NaN }]) await show(() => client.work('q', () => {}, options));`)

	const notAnObject = "TypeError: pass fields and options as an object, such as { waitMs: 100 }"
	for _, want := range []string{
		`TypeError: new Client does not understand "ttl", "db_url", "lazy": its options are token, tls, ttlMs, log`,
		`TypeError: new Client does not understand "ttl_ms": its options are token, tls, ttlMs, log`,
		`TypeError: new Client does not understand its options: pass an object with any of token, tls, ttlMs, log`,
		"accepted", notAnObject, notAnObject,
		`TypeError: "delayMs" is not a finite number: convert it to an array, an object or a string`,
		"accepted", "accepted",
		`TypeError: work does not understand "timeout": its options are timeoutMs, maxHung`,
		"TypeError: timeoutMs must be 0 or more",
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
