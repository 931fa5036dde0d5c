package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodeChangesNoValueInSilence(t *testing.T) {
	t.Parallel()
	_, next := languages[1].script(t, startAgent(t), `
const show = (run) => Promise.resolve().then(run).then(console.log, (error) => console.log(error.name));
for (const value of [new Set([1]), [new Map()], { a: NaN }, -Infinity, new Date('never'), { cause: new Error('x') }]) {
  await show(() => client.submit('refused', value));
}

await client.submit('q', { at: new Date(0), link: new URL('http://a/'), bytes: Buffer.from('a'), empty: new (class {})(), skipped: undefined });
const payloadJson = '{"id":1234567890123456789,"ids":[-9007199254740993],"text":"\\\\\\" 1234567890123456789","round":100000000000000000000,"mass":5.9e24}';
await client.call('SubmitTask', { queue: 'q', payloadJson });
await client.call('SubmitTask', { queue: 'q', payloadJson: '1234567890123456789' });
let count = 0;
await client.work('q', async (task) => {
  if (++count === 1) return console.log(task.payloadJson);
  if (count === 3) return show(() => task.payload);
  const { payload } = task;
  for (const read of [() => payload.id, () => payload.ids[0], () => JSON.stringify(payload)]) await show(read);
  payload.id = 'replaced';
  console.log(payload.id, payload.text, payload.round, payload.mass);
});`)

	for range 6 {
		require.Equal(t, "TypeError", next())
	}
	for _, want := range []string{
		`{"at":"1970-01-01T00:00:00.000Z","link":"http://a/","bytes":{"type":"Buffer","data":[97]},"empty":{}}`,
		"RangeError", "RangeError", "RangeError", `replaced \" 1234567890123456789 100000000000000000000 5.9e+24`, "RangeError",
	} {
		require.Equal(t, want, next())
	}
}

func TestAMissingConditionIsRefusedAndAnEmptyRequestIDIsNone(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		_, next := l.script(t, startAgent(t), map[string]string{
			"py": `
try:
    client.call("Put", key="k", ifRevision=None)
except clatter.Error as error:
    print(error.reason)
sent = []
post = clatter._json_names
clatter._json_names = lambda fields: sent.append(post(fields)) or sent[-1]
client.call("AddCounter", name="c", delta=1, requestId="")
print(sent[0].get("requestId") != "")`,
			"js": `
await client.call('Put', { key: 'k', ifRevision: undefined }).catch((error) => console.log(error.reason));
const { stringify } = JSON;
JSON.stringify = (fields) => (console.log(fields.requestId ? 'True' : 'False'), stringify(fields));
await client.call('AddCounter', { name: 'c', delta: 1, requestId: '' });`,
		}[l.name])
		require.Equal(t, []string{"invalid", "True"}, []string{next(), next()})
	})
}

func TestAMissingValueIsRefusedInEveryPartOfATransaction(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		_, next := l.script(t, startAgent(t), map[string]string{
			"py": `
for write, more in [({}, {"checks": None}), ({}, {"guards": None}), ({"ttl_ms": None}, {}), ({"value": None}, {}), ({"ttl_ms": 9}, {"checks": []})]:
    try:
        print(*client.call("Txn", writes=[{"key": "k", **write}], **more))
    except clatter.Error as error:
        print(error.reason)`,
			"js": `
const u = undefined;
for (const [write, more] of [[{}, { checks: u }], [{}, { guards: u }], [{ ttl_ms: u }], [{ value: u }], [{ ttl_ms: 9 }, { checks: [] }]]) {
  console.log(await client.call('Txn', { writes: [{ key: 'k', ...write }], ...more }).then((a) => Object.keys(a)[0], (error) => error.reason));
}`,
		}[l.name])
		for i, want := range []string{"invalid", "invalid", "invalid", "invalid", "revision"} {
			require.Equal(t, want, next(), "line %d", i)
		}
	})
}

func TestAWaiterLearnsWhyAResultWasDropped(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		_, next := l.script(t, startAgent(t), map[string]string{
			"py": `
results = [None, float("nan"), "x" * 100_000, "x" * 2_000_000]
threading.Thread(target=client.work, args=("q", lambda task: results[task.payload]), daemon=True).start()
for i in range(4):
    end = client.call("WaitTask", queue="q", id=client.submit("q", i))
    print(end["state"] + end["resultJson"], end.get("resultError", "none"))`,
			"js": `
const results = [undefined, NaN, 'x'.repeat(100_000), 'x'.repeat(2_000_000)];
void client.work('q', (task) => results[task.payload]);
for (const i of results.keys()) {
  const end = await client.call('WaitTask', { queue: 'q', id: await client.submit('q', i) });
  console.log(end.state + end.resultJson, end.resultError ?? 'none');
}`,
		}[l.name])
		for _, reason := range []string{"none$", "(float|finite)", "65536", "too large"} {
			require.Regexp(t, "^done .*"+reason, next())
		}
	})
}
