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
first = client.submit("q", payload)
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

// During a rolling deploy, either client may repeat the other's call.
func TestPythonAndItsReleasedClientRepeatEachOthersSubmits(t *testing.T) {
	t.Parallel()
	released := run(t, "git", "show", "35316484:examples/clients/clatter.py")
	_, next := launch(t, languages[0].program(t, scriptSetup["py"]+`
released = {"__name__": "released"}
exec(sys.argv[2], released)
old, payload = released["Client"](sys.argv[1]), {"name": "Müller"}
for n, pair in enumerate([(old, client), (client, old)]):
    print(len({c.submit("q", payload, requestId=f"a{n}") for c in pair}),
          len({c.submit("q", payload, request_id=f"b{n}") for c in pair}),
          len({c.call("SubmitTask", queue="q", payload=payload, requestId=f"c{n}")["id"] for c in pair}))`,
		nil, "http://"+startAgent(t).API, released))
	require.Equal(t, []string{"1 1 1", "1 1 1"}, []string{next(), next()})
}
