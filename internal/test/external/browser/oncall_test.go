package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	taskRows  = "[aria-label=Tasks] tbody tr"
	errorRows = "[aria-label=Errors] tbody tr"

	gatewayDown = `charge order: Post "https://pay.example/v1/charges": dial tcp 192.0.2.7:443: connect: connection refused`
)

type order struct {
	Number   int
	Customer string
}

// onCall is a queue after an incident, and the dashboard that shows it.
type onCall struct {
	node   *node.Node
	orders *workqueue.Queue[order]

	mu       sync.Mutex
	requests []string      // URLs
	held     chan struct{} // if it is not nil, counts wait until it is closed
	noValues bool
}

func TestTheQuestionsOfAnOperatorOnCall(t *testing.T) {
	t.Parallel()
	o := &onCall{node: startCluster(t, 1)[0]}
	o.causeIncident(t)
	b := newTab(t, serve(t, o.node, ui.Config{Authorize: o.authorize}))

	for _, question := range []struct {
		name string
		ask  func(*testing.T, *tab)
	}{
		{"first screen", o.firstScreen},
		{"what is failing", o.whatIsFailing},
		{"what happened to an order", o.whatHappenedToAnOrder},
		{"a long search", o.longSearch},
		{"only the filter that is seen", o.onlyTheFilterThatIsSeen},
		{"retry one error", o.retryOneError},
		{"hostile texts", o.hostileTexts},
		{"did the schedule run", o.didTheScheduleRun},
		{"without values", o.withoutValues},
	} {
		t.Run(question.name, func(t *testing.T) { question.ask(t, b.in(t)) })
	}

	for _, text := range []string{"refused", "4711", "script"} {
		require.Zero(t, o.requested(text), "a URL has the search text %q", text)
	}
}

// authorize sees every request for data, so it also records and delays them.
func (o *onCall) authorize(r *http.Request, p ui.Permission) error {
	if p != ui.ReadValues {
		return nil
	}

	o.mu.Lock()
	// The ID of a task can contain any digits.
	query := r.URL.Query()
	query.Del("id")
	query.Del("after")
	if query.Has("ids") {
		query.Set("ids", "")
	}
	o.requests = append(o.requests, r.URL.Path+"?"+query.Encode())
	held, noValues := o.held, o.noValues
	o.mu.Unlock()

	if held != nil && strings.HasSuffix(r.URL.Path, "/count") {
		select {
		case <-held:
		case <-r.Context().Done():
		}
	}
	if noValues {
		return errors.New("no values")
	}
	return nil
}

// requested returns how many URLs have contained a text.
func (o *onCall) requested(text string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Count(strings.Join(o.requests, "\n"), text)
}

func (o *onCall) set(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}

func (o *onCall) stats(t *testing.T) workqueue.Stats {
	t.Helper()
	s, err := o.orders.Stats(t.Context())
	require.NoError(t, err)
	return s
}

// drain runs a queue's ready tasks, and leaves it without a worker.
func drain(t *testing.T, q *workqueue.Queue[order], outcome func(order) error) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() {
		handler := func(_ context.Context, task *workqueue.Task[order]) error { return outcome(task.Payload) }
		stopped <- q.Handle(ctx, handler, workqueue.Workers{})
	}()

	eventually(t, func() bool {
		s, err := q.Stats(ctx)
		return err == nil && s.Ready+s.Running == 0
	})
	stop()
	require.NoError(t, <-stopped)
}

// causeIncident runs the orders 4000 to 4799. Of these, 600 die of one error, 50 of another, and 10 wait for a retry.
func (o *onCall) causeIncident(t *testing.T) {
	var err error
	o.orders, err = workqueue.Open[order](o.node, "orders", workqueue.Config{Lease: time.Minute})
	require.NoError(t, err)

	_, err = o.orders.SubmitAll(t.Context(), func(yield func(order, []workqueue.TaskOption) bool) {
		for n := 4000; n < 4800; n++ {
			key := workqueue.Unique(fmt.Sprint("order/", n), 0)
			if !yield(order{n, fmt.Sprint("customer-", n%37)}, []workqueue.TaskOption{key}) {
				return
			}
		}
	})
	require.NoError(t, err)

	drain(t, o.orders, func(x order) error {
		switch {
		case x.Number%4 != 0:
			return workqueue.Dead(errors.New(gatewayDown))
		case x.Number < 4200:
			return workqueue.Dead(errors.New("reserve stock: the item is sold out"))
		case x.Number < 4240:
			return workqueue.RetryAfter(time.Hour, errors.New("send receipt: 429 Too Many Requests"))
		}
		return nil
	})
}

// fill replaces the text of a search field, as a user would. Keys that follow the text can submit it.
func (b *tab) fill(field, keys string) {
	b.t.Helper()
	b.wait(script("(e => e && (e.focus(), e.select(), true))(document.getElementById(%s))", "search-"+field))
	b.do(chromedp.KeyEvent(kb.Backspace + keys))
}

// seeNoMatch waits for a count of 0, which a substring would not tell from 50.
func (b *tab) seeNoMatch() {
	b.t.Helper()
	b.wait(`[...document.querySelectorAll('.outcome')].some(e => e.textContent.startsWith('0 matching'))`)
}

func (b *tab) rows(selector string, n int) {
	b.t.Helper()
	b.wait(script("document.querySelectorAll(%s).length === ", selector) + fmt.Sprint(n))
}

// onEachScreen runs a check at the top of the page on a laptop and on a phone, and takes screenshots.
func (b *tab) onEachScreen(name string, check func()) {
	b.t.Helper()
	for device, size := range map[string][2]int64{"laptop": {1280, 800}, "phone": {390, 844}} {
		b.do(chromedp.EmulateViewport(size[0], size[1]))
		b.wait(fmt.Sprintf("innerWidth === %d && document.documentElement.scrollWidth <= innerWidth", size[0]))
		b.text("scrollTo(0, 0)")
		if check != nil {
			check()
		}
		b.screenshot(name + "-" + device)
	}
	b.do(chromedp.EmulateViewport(1360, 900))
}

// openOrders takes the two steps from the overview to the queue.
func (b *tab) openOrders() {
	b.t.Helper()
	b.open("overview")
	b.click(".sidebar a", "Queues")
	b.click("td a.name", "orders")
	b.see("main[data-page=queue]", "")
}

func (o *onCall) firstScreen(t *testing.T, b *tab) {
	b.openOrders()
	b.rows(taskRows, 25)
	b.onEachScreen("queue", func() {
		require.Equal(t, "true", b.text(find(taskRows, "")+".getBoundingClientRect().bottom <= innerHeight"))
	})
	b.gone(".card", "Steal matrix")

	b.text("scrollTo(0, document.body.scrollHeight)")
	b.click(".pager a", "Next page")
	b.see(".pager a", "First page")
	b.wait(find(taskRows, "") + ".getBoundingClientRect().top >= 0")
}

func (o *onCall) whatIsFailing(t *testing.T, b *tab) {
	b.openOrders()
	require.Zero(t, o.requested("/errors"), "errors are counted only on request")
	b.click("main button", "Count errors")
	b.see("[aria-label=Errors]", "Counted at")
	b.see(errorRows+":nth-child(1)", gatewayDown+"6000")
	b.see(errorRows+":nth-child(2)", "sold out500")
	b.see(errorRows+":nth-child(3)", "Too Many Requests010")

	b.click(errorRows+" a", "Too Many Requests")
	b.see(".tabs [aria-current]", "Unfinished")
	b.see("main button", "Cancel 10 matching")

	b.click(errorRows+" a", "connection refused")
	b.see("main button", "Redrive 600 matching")
	b.see(taskRows, "charge order: ")
	b.see(taskRows, "connect: connection refused")
	b.onEachScreen("errors", nil)
	require.Equal(t, 2, o.requested("/errors"), "one pass for each state")
}

func (o *onCall) whatHappenedToAnOrder(t *testing.T, b *tab) {
	b.openOrders()
	b.fill("payload", "4711"+kb.Enter)
	b.see(".outcome", "1 matching")
	b.see(taskRows, "dead")
	b.see(taskRows, "order/4711")

	b.click("main button", "Clear")
	b.rows(taskRows, 25)
	b.fill("text", "order/4712 "+kb.Enter)
	b.see(".outcome", "spaces around the key were removed")
	require.Equal(t, "order/4712", b.text("document.getElementById('search-text').value"))
	b.rows(taskRows, 1)
	for _, text := range []string{"done", "order/4712 unique, freed", "ended"} {
		b.see(taskRows, text)
	}
	b.onEachScreen("order", nil)

	b.click(taskRows+" a", "")
	b.see(".facts div", "Freed unique keyorder/4712")
}

func (o *onCall) longSearch(t *testing.T, b *tab) {
	held := make(chan struct{})
	o.set(func() { o.held = held })
	b.open("queue?name=orders&state=dead&error=refused")
	b.see(".outcome:has(progress)", "Counting: 0 of 800 tasks examined")
	b.onEachScreen("progress", nil)
	b.click("main button", "Stop")
	b.see(".outcome", "The count was stopped")
	b.gone("main button", "matching")

	close(held)
	b.click("main button", "Search")
	b.see("main button", "Redrive 600 matching")

	// Refreshes read only the rows, and the next page needs no new count.
	searches, counts, refreshes := o.requested("/search?limit"), o.requested("/count"), o.requested("/search?ids")
	eventually(t, func() bool { return o.requested("/search?ids") >= refreshes+2 })
	require.Equal(t, searches, o.requested("/search?limit"))
	first := b.text(find(taskRows+" a", "") + ".textContent")
	b.click(".pager a", "Next page")
	b.gone(taskRows, first)
	b.rows(taskRows, 25)
	require.Equal(t, counts, o.requested("/count"))

	// A count adds up its parts, each of which has at most 1,000 tasks.
	backlog, err := workqueue.Open[order](o.node, "backlog", workqueue.Config{})
	require.NoError(t, err)
	_, err = backlog.SubmitSlice(t.Context(), make([]order, 1100))
	require.NoError(t, err)
	b.open("queue?name=backlog&state=ready&payload=Customer")
	b.see("main button", "Cancel 1,100 matching")
}

func (o *onCall) onlyTheFilterThatIsSeen(t *testing.T, b *tab) {
	const noBulkAction = "!document.querySelector('.tasks .tools [data-action]:enabled')"

	// A text that is typed but not applied disables the actions, also on another tab.
	b.open("queue?name=orders&state=retry")
	b.see("main button:enabled", "Cancel all")
	b.fill("error", "sold out")
	b.wait(noBulkAction)
	b.click(".tabs a", "Dead letters")
	b.see("main button:disabled", "Purge all")
	b.fill("error", "sold out"+kb.Enter)
	b.see("main button:enabled", "Purge 50 matching")
	b.gone("main button", "Purge all")
	b.fill("error", "sold")
	b.wait(noBulkAction)

	// Neither no match nor a match by ID offers an action on all matches.
	id := b.text(find(taskRows+" a", "") + ".textContent")
	b.fill("error", "no such error"+kb.Enter)
	b.seeNoMatch()
	b.wait(noBulkAction)
	b.fill("error", "")
	b.fill("text", id+kb.Enter)
	b.see(".outcome", "This task has that ID")
	b.wait(noBulkAction)

	// A key that is pressed right after Enter, before the page has redrawn, is kept.
	b.open("queue?name=orders&state=dead&error=no+such+error")
	b.seeNoMatch()
	b.text(`(e => {
		for (const text of ['sold', 'sold out']) {
			e.value = text;
			e.dispatchEvent(new Event('input'));
			if (text === 'sold') e.form.requestSubmit();
		}
		return '';
	})(document.getElementById('search-error'))`)
	b.see(".outcome", "50 matching")
	b.see("form.filter button.solid", "Search") // which marks a text that is not applied

	// A question does not outlast its filter.
	b.open("queue?name=orders&state=dead&error=sold+out")
	b.click("main button", "Purge 50 matching")
	b.see("dialog[open]", `Error contains"sold out"`)
	b.open("queue?name=orders&state=dead&error=refused")
	b.gone("dialog[open]", "")
	b.see("main button", "Purge 600 matching")

	// A task that dies after the count is not purged.
	b.open("queue?name=orders&state=dead&error=sold+out")
	b.click("main button", "Purge 50 matching")
	late, err := o.orders.Submit(t.Context(), order{})
	require.NoError(t, err)
	drain(t, o.orders, func(order) error { return workqueue.Dead(errors.New("sold out")) })
	b.confirm("orders")
	b.succeeded("Deleted 50 tasks")
	b.see("main button", "Purge 1 matching")
	b.see(taskRows, string(late))
	require.Equal(t, 601, o.stats(t).Dead)
}

func (o *onCall) retryOneError(t *testing.T, b *tab) {
	b.open("overview")
	b.click("a", "Show the dead tasks")
	b.fill("error", "connection refused"+kb.Enter)
	b.click("main button", "Redrive 600 matching")
	b.onEachScreen("redrive", nil)
	b.confirm("")
	b.succeeded("Redrove 600 tasks")
	b.seeNoMatch()
	s := o.stats(t)
	require.Equal(t, []int{600, 1}, []int{s.Ready, s.Dead})

	b.open("queue?name=orders&state=retry&error=429")
	b.click("main button", "Cancel 10 matching")
	b.confirm(kb.Tab + "orders")
	b.succeeded("Cancelled 10 tasks")
}

func (o *onCall) hostileTexts(t *testing.T, b *tab) {
	q, err := workqueue.Open[order](o.node, "hostile", workqueue.Config{Lease: time.Minute})
	require.NoError(t, err)
	for _, key := range []string{hostile, hostile + " "} {
		_, err := q.Submit(t.Context(), order{Customer: key}, workqueue.OrderKey(key))
		require.NoError(t, err)
	}
	drain(t, q, func(x order) error {
		return workqueue.Dead(errors.New(x.Customer + "\n\u202e" + strings.Repeat("é", 300)))
	})

	b.open("queue?name=hostile")
	b.click("main button", "Count errors")
	b.click(errorRows+" a", hostile+"\n\\u202e")
	b.see("main button:enabled", "Redrive 1 matching") // although the first line of this error is a part of the other
	b.inspected("hostile")

	// A key that really ends in a space is not trimmed.
	b.open("queue?name=hostile&state=dead&text=" + url.QueryEscape(hostile+" ") + "&payload=" + url.QueryEscape(hostile))
	b.click("main button", "Purge 1 matching")
	b.see("dialog[open]", `+ "`)
	b.inspected("hostile-dialog")
	b.confirm("hostile")
	b.succeeded("Deleted 1 task ")
	b.seeNoMatch()

	var left []string
	for task, err := range q.List(t.Context(), workqueue.Filter{}) {
		require.NoError(t, err)
		left = append(left, task.OrderKey)
	}
	require.Equal(t, []string{hostile}, left)
}

func (o *onCall) didTheScheduleRun(t *testing.T, b *tab) {
	ctx := t.Context()
	q, err := workqueue.Open[order](o.node, "reports", workqueue.Config{Lease: time.Minute})
	require.NoError(t, err)
	require.NoError(t, q.Cron(ctx, "nightly", workqueue.Every(time.Second), func(time.Time) order { return order{} },
		workqueue.RunOnce, workqueue.Unique("nightly", 0)))

	// Without a worker, the first task keeps the key, and the next tick is skipped.
	var runs []workqueue.CronRun
	eventually(t, func() bool {
		runs, err = q.CronRuns(ctx, "nightly")
		return err == nil && len(runs) == 2
	})
	require.NoError(t, q.PauseCron(ctx, "nightly"))
	drain(t, q, func(order) error { return workqueue.Dead(errors.New("the disk is full")) })

	b.open("overview")
	b.click(".sidebar a", "Queues")
	b.see("[aria-label=Schedules] td a", "dead")
	b.onEachScreen("schedules", nil)
	b.click("[aria-label=Schedules] td a", "dead")
	b.see("[aria-label='Last runs'] tbody tr:first-child", "skipped")
	b.onEachScreen("runs", nil)
	b.click("[aria-label='Last runs'] tbody tr:last-child a", string(runs[0].Task))
	b.see(".facts", "the disk is full")
}

func (o *onCall) withoutValues(t *testing.T, b *tab) {
	o.set(func() { o.noValues = true })
	b.open("queue?name=orders&state=dead&error=sold")
	b.see(".outcome", "only with the permission read_values")
	b.rows("#search-error, #search-payload, .errors, .tasks [data-action]", 0)

	b.click("main button", "Clear")
	b.rows(taskRows, 1)
}
