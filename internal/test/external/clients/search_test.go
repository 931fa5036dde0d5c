package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestASearchFindsTextsOutsideASCIIFromEachLanguage(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a := limited(t), startAgent(t)
		_, next := l.script(t, a, map[string]string{
			"py": `
def handle(task):
    print(task.payload == payload)
    raise (clatter.Dead if task.task_id == first else ValueError)("Müller 😀")
payload = {"name": "Müller 😀", "half": "\\\ud800"}
first = client.submit("q", payload, requestId="first")
client.call("SubmitTask", queue="q", payload=payload, maxAttempts=1)
client.work("q", handle)`,
			"js": `
const payload = { name: 'Müller 😀', half: '\\\ud800' };
await client.submit('q', payload, { maxAttempts: 1 });
await client.call('SubmitTask', { queue: 'q', payload, maxAttempts: 1 });
await client.work('q', (task) => {
  console.log(task.payload.name === payload.name && task.payload.half === payload.half ? 'True' : 'False');
  throw new Error('Müller 😀');
});`,
		}[l.name])
		require.Equal(t, []string{"True", "True"}, []string{next(), next()})

		q, err := workqueue.Open[any](join(t, a), "q", workqueue.Config{})
		require.NoError(t, err)
		var ids []workqueue.TaskID
		for task, err := range q.List(ctx, workqueue.Filter{PayloadContains: "Müller 😀"}) {
			require.NoError(t, err)
			ids = append(ids, task.ID)
		}
		require.Len(t, ids, 2)

		for _, id := range ids {
			result, err := q.Wait(ctx, id)
			require.NoError(t, err)
			require.Contains(t, result.Err, "Müller 😀")
		}
	})
}

// During a rolling deploy, either client may repeat the other's call. The last four payloads have no msgpack form, so
// the cluster compares them byte for byte.
func TestPythonAndItsReleasedClientRepeatEachOthersSubmits(t *testing.T) {
	t.Parallel()
	released := run(t, "git", "show", "35316484:examples/clients/clatter.py")
	_, next := launch(t, languages[0].program(t, scriptSetup["py"]+`
released = {"__name__": "released"}
exec(sys.argv[2], released)
old, deep = released["Client"](sys.argv[1]), []
for _ in range(40):
    deep = [deep]
for pair in (old, client), (client, old):
    counts = set()
    for extra in None, "\ud800", 2**64 - 1, 2**64, {"$time": "soon"}, deep, [0] * 70_000:
        payload, id = {"name": "Müller 😀", "extra": extra}, os.urandom(8).hex()
        counts.add(len({c.submit("q", payload, requestId=id + "a") for c in pair}))
        counts.add(len({c.submit("q", payload, request_id=id + "b") for c in pair}))
        if not isinstance(extra, int):  # a large number is accepted only as text
            counts.add(len({c.call("SubmitTask", queue="q", payload=payload, requestId=id)["id"] for c in pair}))
    print(counts)`,
		nil, "http://"+startAgent(t).API, released))
	require.Equal(t, []string{"{1}", "{1}"}, []string{next(), next()})
}
