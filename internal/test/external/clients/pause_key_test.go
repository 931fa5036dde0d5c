package clients

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// throttled is a worker that prints when its task was submitted, and then acts as the payload says.
var throttled = map[string]string{
	"py": `
def handle(task):
    print(task.submitted and round(task.submitted.timestamp() * 1000))
    task.pause_key(float("inf") if task.payload == "forever" else 3600)
    task.pause_key(-1)
    if task.payload == "429":
        raise clatter.RetryAfter(7200, "slow down")
    return "x" * 100_000
client.work("q", handle)`,
	"js": `
import { RetryAfter } from './clatter.mjs';
await client.work('q', (task) => {
  console.log(String(task.submitted?.getTime()));
  task.pauseKey(task.payload === 'forever' ? Infinity : 3_600_000);
  task.pauseKey(-1);
  if (task.payload === '429') throw new RetryAfter(7_200_000, new Error('slow down'));
  return 'x'.repeat(100_000);
});`,
}

func TestAHandlerPausesItsKeyAndChoosesItsRetry(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a := limited(t), startAgent(t)
		q, err := workqueue.Open[string](join(t, a), "q", workqueue.Config{})
		require.NoError(t, err)
		_, next := l.script(t, a, throttled[l.name])

		pausedUntil := func(key string) (until time.Time) {
			_, err := q.Submit(ctx, key, workqueue.FairKey(key))
			require.NoError(t, err)
			ms, err := strconv.ParseInt(next(), 10, 64)
			require.NoError(t, err)
			require.WithinDuration(t, time.Now(), time.UnixMilli(ms), 10*time.Minute)

			for until.IsZero() && pause(ctx, 20*time.Millisecond) {
				stats, err := q.KeyStats(ctx, key)
				require.NoError(t, err)
				until = stats.PausedUntil
			}
			return until
		}
		require.Greater(t, pausedUntil("forever").Year(), time.Now().Year()+200, "the pause outlasts the refused result")
		require.WithinDuration(t, time.Now().Add(time.Hour), pausedUntil("429"), 10*time.Minute)

		var failed []workqueue.TaskInfo
		for task, err := range q.List(ctx, workqueue.Filter{Key: "429"}) {
			require.NoError(t, err)
			failed = append(failed, task)
		}
		require.Len(t, failed, 1)
		require.Contains(t, failed[0].Err, "slow down")
		require.WithinDuration(t, time.Now().Add(2*time.Hour), failed[0].NextAttempt, 10*time.Minute)
	})
}

func TestAClientRefusesADelayThatIsNoNumber(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		_, next := l.script(t, startAgent(t), map[string]string{
			"py": `
def handle(task):
    for use in task.pause_key, clatter.RetryAfter:
        use(10**400)
        for delay in "30", None, float("nan"):
            try:
                use(delay)
            except (TypeError, ValueError) as error:
                print(error)
client.submit("q", 1)
client.work("q", handle)`,
			"js": `
import { RetryAfter } from './clatter.mjs';
await client.submit('q', 1);
await client.work('q', (task) => {
  for (const use of [(ms) => task.pauseKey(ms), (ms) => new RetryAfter(ms)]) {
    use(1e300);
    for (const delay of ['30', undefined, NaN]) {
      try { use(delay); } catch (error) { console.log(error.message); }
    }
  }
});`,
		}[l.name])

		for _, user := range []string{"pause_?[kK]ey", "RetryAfter"} {
			for _, given := range []string{"str(ing)?", "(NoneType|undefined)", "NaN"} {
				require.Regexp(t, "^"+user+` needs a number of \w*seconds, not `+given+"$", next())
			}
		}
	})
}
