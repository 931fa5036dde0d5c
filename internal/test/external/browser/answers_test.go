package browser

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheAnswersAboutTasksAreComplete(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	b := newTab(t, serve(t, n, ui.Config{Authorize: ui.AllowAll}))

	for _, c := range []struct {
		name string
		test func(*testing.T, *tab, *node.Node)
	}{
		{"errors after the backoff", errorsAfterTheBackoff},
		{"the most frequent error", theMostFrequentError},
		{"only the listed tasks", onlyTheListedTasks},
		{"redrive of the listed tasks", redriveOfTheListedTasks},
		{"tasks without payloads", tasksWithoutPayloads},
		{"a failing schedule", aFailingSchedule},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, b.in(t), n) })
	}
}

func openOrderQueue(t *testing.T, n *node.Node, name string) *workqueue.Queue[order] {
	t.Helper()
	q, err := workqueue.Open[order](n, name, workqueue.Config{Lease: time.Minute})
	require.NoError(t, err)
	return q
}

func submitOrder(t *testing.T, q *workqueue.Queue[order], opts ...workqueue.TaskOption) workqueue.TaskID {
	t.Helper()
	id, err := q.Submit(t.Context(), order{Number: 4711, Customer: "Müller"}, opts...)
	require.NoError(t, err)
	return id
}

func stateOrGone(t *testing.T, q *workqueue.Queue[order], id workqueue.TaskID) string {
	t.Helper()
	info, err := q.Info(t.Context(), id)
	if errors.Is(err, workqueue.ErrNotFound) {
		return "gone"
	}
	require.NoError(t, err)
	return info.State
}

func bounce(order) error { return workqueue.Dead(errors.New("bounced")) }

func errorsAfterTheBackoff(t *testing.T, b *tab, n *node.Node) {
	q := openOrderQueue(t, n, "paused")
	ids := []workqueue.TaskID{submitOrder(t, q), submitOrder(t, q), submitOrder(t, q)}
	b.open("queue?name=paused")
	b.rows(taskRows, 3)
	b.rows(".errors", 0)

	// All three fail and become ready again, beside a task that has not run.
	drain(t, q, func(order) error { return workqueue.RetryAfter(time.Hour, errors.New("bounced")) })
	require.NoError(t, q.Pause(t.Context()))
	for _, id := range ids {
		require.NoError(t, q.RunNow(t.Context(), id))
	}
	submitOrder(t, q)
	b.see(".tabs a", "Ready4")
	b.click("main button", "Count errors")
	b.see(errorRows, "bounced03")
	b.click(errorRows+" a", "bounced")
	b.see("main button", "Cancel 3 matching")

	// Three tasks run: one dies, one is in its backoff, and one succeeds.
	_, err := q.Purge(t.Context(), workqueue.Filter{States: []string{"ready"}, IDs: ids[2:]})
	require.NoError(t, err)
	require.NoError(t, q.Resume(t.Context()))
	outcomes := make(chan error, 3)
	outcomes <- bounce(order{})
	outcomes <- workqueue.RetryAfter(time.Hour, errors.New("bounced"))
	outcomes <- nil
	drain(t, q, func(order) error { return <-outcomes })
	b.see(".errors", "Counted at")
	b.see(".tabs a", "Dead letters1")
	b.see(".tabs a", "Retry1")
	b.click("main button", "Count again")
	b.see(errorRows, "bounced11")
	b.click(errorRows+" a", "bounced")
	b.see(".tabs [aria-current]", "Dead or unfinished")
	b.see(".outcome", "2 matching")
	b.onEachScreen("unresolved", nil)
}

func theMostFrequentError(t *testing.T, b *tab, n *node.Node) {
	const distinct, frequent = 10_001, 20
	q := openOrderQueue(t, n, "ports")
	orders := make([]order, distinct+frequent)
	for i := range distinct {
		orders[i].Number = i + 1
	}
	_, err := q.SubmitSlice(t.Context(), orders)
	require.NoError(t, err)
	drain(t, q, func(x order) error { return workqueue.Dead(fmt.Errorf("port %d is closed", x.Number)) })

	b.open("queue?name=ports")
	b.see("h1", "ports")
	b.click("main button", "Count errors")
	b.see(".errors", "The count is partial")
	b.see(errorRows+":first-child", "port 0 is closed200")
	b.see(".errors", "Other errors: 9,997 tasks")
	b.onEachScreen("partial", nil)
}

// An older task begins to match while the dialog is open, and a listed one stops matching.
func onlyTheListedTasks(t *testing.T, b *tab, n *node.Node) {
	q := openOrderQueue(t, n, "listed")
	backOff := func(order) error { return workqueue.RetryAfter(time.Hour, errors.New("bounced")) }

	for _, c := range []struct{ label, typed, message, state string }{
		{"Run", "", "Ended the delay of 1 task", "ready"},
		{"Cancel", "\tlisted", "Cancelled 1 task", "cancelled"},
		{"Purge", "listed", "Deleted 1 task", "gone"},
	} {
		unseen := submitOrder(t, q, workqueue.Delay(time.Hour))
		left, listed := submitOrder(t, q), submitOrder(t, q)
		drain(t, q, backOff)
		b.open("overview")
		b.open("queue?name=listed&state=retry&error=bounced")
		b.click("main button", c.label+" 2 matching")

		require.NoError(t, q.RunNow(t.Context(), unseen))
		drain(t, q, backOff)
		require.NoError(t, q.RunNow(t.Context(), left))
		b.confirm(c.typed)
		b.succeeded(c.message)
		states := []string{stateOrGone(t, q, unseen), stateOrGone(t, q, left), stateOrGone(t, q, listed)}
		require.Equal(t, []string{"retry", "ready", c.state}, states, c.label)

		_, err := q.CancelAll(t.Context(), workqueue.Filter{States: []string{"ready", "scheduled", "retry", "waiting", "running"}}, "the next case")
		require.NoError(t, err)
	}
}

func redriveOfTheListedTasks(t *testing.T, b *tab, n *node.Node) {
	q := openOrderQueue(t, n, "redriven")
	unseen := submitOrder(t, q, workqueue.Delay(time.Hour))
	expired, listed := submitOrder(t, q, workqueue.Deadline(time.Now())), submitOrder(t, q)
	drain(t, q, bounce)
	states := func() []string {
		return []string{stateOrGone(t, q, unseen), stateOrGone(t, q, expired), stateOrGone(t, q, listed)}
	}

	b.open("queue?name=redriven&state=dead&payload=4711")
	b.click("main button", "Redrive 2 matching")
	require.NoError(t, q.RunNow(t.Context(), unseen))
	drain(t, q, bounce)
	b.confirm("")
	b.succeeded("Redrove 1 task")
	require.Equal(t, []string{"dead", "dead", "ready"}, states())
}

func tasksWithoutPayloads(t *testing.T, b *tab, n *node.Node) {
	q := openOrderQueue(t, n, "dropped")
	_, err := q.SubmitSlice(t.Context(), slices.Repeat([]order{{Number: 4711}}, 3))
	require.NoError(t, err)
	drain(t, q, func(order) error { return nil })
	submitOrder(t, q)

	b.open("queue?name=dropped&payload=4711")
	b.see(".outcome", "1 matching")
	b.see(".unsearched", "3 finished tasks had no payload")
	b.see(".unsearched", "KeepPayloads")
	b.onEachScreen("unsearched", nil)

	b.click(".tabs a", "Ready")
	b.see("main button", "Cancel 1 matching")
	b.gone(".unsearched", "")
}

func aFailingSchedule(t *testing.T, b *tab, n *node.Node) {
	q := openOrderQueue(t, n, "usage")
	require.NoError(t, q.Cron(t.Context(), "report", workqueue.Every(time.Second),
		func(time.Time) order { return order{} }, workqueue.RunOnce))
	run := func(outcome error) {
		require.NoError(t, q.ResumeCron(t.Context(), "report"))
		eventually(t, func() bool {
			s, err := q.Stats(t.Context())
			return err == nil && s.Ready > 0
		})
		require.NoError(t, q.PauseCron(t.Context(), "report"))
		drain(t, q, func(order) error { return outcome })
	}

	run(nil)
	b.open("queues")
	b.see("[aria-label=Schedules] td a", "done")

	run(workqueue.RetryAfter(time.Hour, errors.New("no pages")))
	b.see("[aria-label=Schedules] td a", " failing")
	b.gone("[aria-label=Schedules] td a", "done")
	b.screenshot("failing-schedule")
	b.click("[aria-label=Schedules] td a", "failing")
	b.see("[aria-label='Last runs'] tbody tr:first-child", "retry failing")
	b.screenshot("failing-runs")
}
