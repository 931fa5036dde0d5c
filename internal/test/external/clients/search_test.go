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
