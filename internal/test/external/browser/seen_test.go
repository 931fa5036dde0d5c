package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// desk is a dashboard whose user can lose the permission to read values.
type desk struct {
	node     *node.Node
	noValues atomic.Bool
}

func (d *desk) authorize(_ *http.Request, p ui.Permission) error {
	if p == ui.ReadValues && d.noValues.Load() {
		return errors.New("withdrawn")
	}
	return nil
}

func TestAnActionAppliesToWhatTheUserSaw(t *testing.T) {
	t.Parallel()
	d := &desk{node: startCluster(t, 1)[0]}
	b := newTab(t, serve(t, d.node, ui.Config{Authorize: d.authorize}))

	for _, c := range []struct {
		name string
		test func(*testing.T, *tab)
	}{
		{"a double click acts once", d.doubleClick},
		{"a button that has just moved in takes no click", d.movedButton},
		{"only the counted tasks are changed", d.countedTasks},
		{"an error links to its own tasks", d.exactError},
		{"only the shown holder is revoked", d.shownHolder},
		{"every reader is revoked", d.manyReaders},
		{"only the counted runs are redriven", d.countedRuns},
		{"a schedule's page has its state and actions", d.schedulePage},
		{"a tab counts what it lists", d.scheduledTab},
		{"cut retention", d.cutRetention},
		{"a refused value stays in its dialog", d.refusedValue},
		{"values go with the permission", d.withdrawnValues},
		{"a hidden lock has no link", d.hiddenLock},
		{"a disconnected page offers no action", d.disconnected},
	} {
		t.Run(c.name, func(t *testing.T) {
			d.noValues.Store(false)
			b.in(t).open("events")
			c.test(t, b.in(t))
		})
	}
}

type point struct{ x, y float64 }

// aim returns the middle of an element.
func (b *tab) aim(element string) (p point) {
	b.t.Helper()
	b.wait(element)
	_, err := fmt.Sscan(b.text(`(e => {
		e.scrollIntoView({block: 'nearest'});
		const box = e.getBoundingClientRect();
		return (box.x + box.width / 2) + ' ' + (box.y + box.height / 2);
	})(`+element+`)`), &p.x, &p.y)
	require.NoError(b.t, err)
	return p
}

// mouse clicks as a user does. nth is 2 for the second click of a double click.
func (b *tab) mouse(at point, nth int64) {
	b.t.Helper()
	for _, kind := range []input.DispatchMouseEventType{"mousePressed", "mouseReleased"} {
		_, err := chromedp.Call(b.ctx, input.DispatchMouseEvent,
			input.DispatchMouseEventParams{Type: kind, X: at.x, Y: at.y, Button: "left", ClickCount: nth})
		require.NoError(b.t, err)
	}
}

// countActions returns a function that says how many actions the page has sent since.
func (b *tab) countActions() func() int {
	b.text(`(window.sent = 0, window.realFetch ??= fetch,
		window.fetch = (url, options) => (sent += options.method === 'POST', realFetch.call(window, url, options)), '')`)
	return func() int {
		n, err := strconv.Atoi(b.text("sent"))
		require.NoError(b.t, err)
		return n
	}
}

// delayClicks shifts the time at which clicks seem to come, so that a test does not depend on the machine's speed.
func (b *tab) delayClicks(by time.Duration) (undo func()) {
	b.text(fmt.Sprintf(`Object.defineProperty(MouseEvent.prototype, 'timeStamp',
		{configurable: true, get: () => performance.now() + %d}) && ''`, by.Milliseconds()))
	return func() { b.text(`delete MouseEvent.prototype.timeStamp`) }
}

// bury submits tasks that die of an error.
func bury(t *testing.T, q *workqueue.Queue[order], n int, text string) []workqueue.TaskID {
	t.Helper()
	ids, err := q.SubmitSlice(t.Context(), slices.Repeat([]order{{Customer: "Müller"}}, n))
	require.NoError(t, err)
	drain(t, q, func(order) error { return workqueue.Dead(errors.New(text)) })
	return ids
}

func (d *desk) doubleClick(t *testing.T, b *tab) {
	q := openOrderQueue(t, d.node, "clicks")
	bury(t, q, 3, "refused")
	b.open("queue?name=clicks&state=dead")
	sent := b.countActions()
	defer b.delayClicks(time.Hour)() // only the number of the click gives it away

	at := b.aim(find("[data-action='task.redrive']", ""))
	b.mouse(at, 1)
	b.rows(taskRows, 2)
	b.mouse(at, 2)
	require.Equal(t, 1, sent())

	b.mouse(b.aim(find(".title button", "Pause")), 1)
	b.mouse(b.aim(find(".title button:not([aria-disabled])", "Resume")), 2)
	require.Equal(t, 2, sent())
	require.Equal(t, "Resume", b.text("document.activeElement.textContent"))

	// A click that is meant still works.
	b.mouse(b.aim(find(".title button", "Resume")), 1)
	b.succeeded("Resumed queue clicks")
}

func (d *desk) movedButton(t *testing.T, b *tab) {
	q := openOrderQueue(t, d.node, "moving")
	bury(t, q, 1, "refused")
	b.open("queue?name=moving&state=dead")
	sent := b.countActions()
	at := b.aim(find("[data-action='task.redrive']", ""))

	defer b.delayClicks(-time.Hour)()
	bury(t, q, 1, "refused")
	b.rows(taskRows, 2)
	b.mouse(at, 1)
	b.see("#toast", "Nothing was changed")
	require.Zero(t, sent())
}

// An older task dies while the dialog is open, and there are more matches than a page has rows.
func (d *desk) countedTasks(t *testing.T, b *tab) {
	for i, c := range []struct{ search, button, message string }{
		{"refused", "Purge 30 matching", "Deleted 30 tasks"},
		{"refused", "Redrive 30 matching", "Redrove 30 tasks"},
		{"", "Purge all", "Deleted 30 tasks"},
		{"", "Redrive all", "Redrove 30 tasks"},
	} {
		name := fmt.Sprint("counted", i)
		q := openOrderQueue(t, d.node, name)
		bury(t, q, 10, "connection refused")
		unseen := submitOrder(t, q, workqueue.Delay(time.Hour))
		bury(t, q, 20, "connection refused")

		b.open("queue?state=dead&name=" + name + "&error=" + c.search)
		b.see("h1", name)
		b.click("main button", c.button)
		b.see("dialog[open]", "30 ")
		require.NoError(t, q.RunNow(t.Context(), unseen))
		drain(t, q, func(order) error { return workqueue.Dead(errors.New("refused by fraud check")) })
		b.confirm(map[bool]string{true: name}[strings.HasPrefix(c.button, "Purge")])
		b.succeeded(c.message + " of queue " + name)
		require.Equal(t, "dead", stateOrGone(t, q, unseen), c.button)
	}
}

func (d *desk) exactError(t *testing.T, b *tab) {
	q := openOrderQueue(t, d.node, "timeouts")
	bury(t, q, 2, "timeout")
	longer := bury(t, q, 4, "timeout talking to db")
	bury(t, q, 1, "timeout")

	b.open("queue?name=timeouts")
	b.click("main button", "Count errors")
	b.click(errorRows+":nth-child(2) .num a", "3")
	b.see("main button", "Redrive 3 matching")
	b.click(".outcome a", "Show all that contain the text")
	b.see("main button", "Redrive 7 matching")

	b.click(errorRows+":nth-child(2) .num a", "3")
	b.click("main button", "Redrive 3 matching")
	b.confirm("")
	b.succeeded("Redrove 3 tasks of queue timeouts")
	for _, id := range longer {
		require.Equal(t, "dead", stateOrGone(t, q, id))
	}

	// Another text is an ordinary search again.
	b.fill("error", "talking"+kb.Enter)
	b.see(".outcome", "4 matching")
	b.fill("error", "Talking"+kb.Enter)
	b.see(".empty", "Case matters")
}

func (d *desk) shownHolder(t *testing.T, b *tab) {
	ctx, m := t.Context(), d.node.Mutex("invoices/2027-01/reconciliation")
	const label = "billing_worker_7d9f8c6b5_x2k4q_reconcile_invoices_00042"
	first, err := m.Lock(ctx, lock.WithOwner(label))
	require.NoError(t, err)

	b.do(chromedp.EmulateViewport(1280, 800))
	defer b.do(chromedp.EmulateViewport(1360, 900))
	b.open("locks")
	b.see("tbody tr", label)
	require.Equal(t, "true", b.text(`(e => e.scrollWidth <= e.clientWidth)(document.querySelector('.scroll'))`), "Revoke is in view")

	b.act("tbody tr", label, "lock.revoke")
	require.NoError(t, first.Unlock(ctx))
	next, err := m.Lock(ctx)
	require.NoError(t, err)
	b.confirm("")
	b.see("#toast .bad", "nothing was revoked")
	require.NoError(t, next.Verify(ctx))
	require.NoError(t, next.Unlock(ctx))
}

func (d *desk) manyReaders(t *testing.T, b *tab) {
	for range 10 {
		_, err := d.node.RWMutex("catalog").RLock(t.Context())
		require.NoError(t, err)
	}
	b.open("locks")
	b.actOnRow("catalog", "lock.revoke")
	b.confirm("")
	b.succeeded("from 10 holders")
}

func (d *desk) countedRuns(t *testing.T, b *tab) {
	var repaired atomic.Bool
	s, err := saga.Open(d.node, "shipping", saga.Config{},
		saga.Step[int]{Name: "ship", Final: true, Attempts: 1, Do: func(context.Context, saga.Call, *int) error {
			if repaired.Load() {
				return nil
			}
			return errors.New("down")
		}})
	require.NoError(t, err)
	background(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{}) })
	outcome := func(id string) saga.Status {
		run, err := s.Wait(t.Context(), id)
		require.NoError(t, err)
		return run.Status
	}
	require.NoError(t, s.Start(t.Context(), "seen", 0))
	require.Equal(t, saga.Stuck, outcome("seen"))

	// The saga's queue offers no redrive, which could not work.
	b.open("queue?state=dead&name=" + url.QueryEscape(saga.Prefix+"shipping"))
	b.rows(taskRows, 1)
	require.Equal(t, "0", b.text(`document.querySelectorAll('[data-action$=".redrive"]').length`))
	b.click(taskRows+" a", "Show the stuck runs")

	b.actOnRow("shipping", "runs.redrive")
	b.see("dialog[open]", "1 run")
	require.NoError(t, s.Start(t.Context(), "later", 0))
	require.Equal(t, saga.Stuck, outcome("later"))
	repaired.Store(true)
	b.confirm("")
	b.succeeded("Redrove 1 run")
	require.Equal(t, []saga.Status{saga.Done, saga.Stuck}, []saga.Status{outcome("seen"), outcome("later")})
}

func (d *desk) schedulePage(t *testing.T, b *tab) {
	q := openOrderQueue(t, d.node, "digests")
	require.NoError(t, q.Cron(t.Context(), "weekly", workqueue.Every(10000*time.Hour), func(time.Time) order { return order{} }, workqueue.RunOnce))

	b.open("schedule?queue=digests&name=weekly")
	b.act(".title", "", "schedule.pause")
	b.see(".title .badge", "paused")
	b.act(".title", "", "schedule.resume")
	b.gone("main .badge", "paused")
	b.act(".title", "", "schedule.run")
	b.confirm("")
	b.see("[aria-label='Last runs'] tbody", "ready")
	b.inspected("schedule")
	b.act(".title", "", "schedule.remove")
	b.confirm("")
	b.see("main[data-page=queue] h1", "digests")
}

func (d *desk) scheduledTab(t *testing.T, b *tab) {
	q := openOrderQueue(t, d.node, "later")
	submitOrder(t, q)
	submitOrder(t, q)
	drain(t, q, func(order) error { return workqueue.RetryAfter(time.Hour, errors.New("busy")) })

	b.open("queue?name=later&state=scheduled")
	b.rows(taskRows, 2)
	b.see(".tabs a", "Scheduled2")
	submitOrder(t, q, workqueue.Delay(time.Hour))
	b.rows(taskRows, 3)
	b.see(".tabs a", "Scheduled3")

	submitOrder(t, q, workqueue.OrderKey("k"))
	submitOrder(t, q, workqueue.OrderKey("k"))
	b.open("queue?name=later&state=ready")
	b.rows(taskRows, 1)
	b.see(".tabs a", "Ready1")
	b.open("queue?name=later&state=waiting")
	b.rows(taskRows, 1)
	b.see(".tabs a", "Waiting1")
}

func (d *desk) cutRetention(t *testing.T, b *tab) {
	admin := d.node.Admin()
	require.NoError(t, admin.SetLimit(t.Context(), node.LimitQueueFinishedTasks, 1))
	q := openOrderQueue(t, d.node, "cut")
	submitOrder(t, q)
	submitOrder(t, q)
	drain(t, q, func(order) error { return nil })
	require.NoError(t, admin.SetLimit(t.Context(), node.LimitQueueFinishedTasks, 100_000))

	b.open("queue?name=cut&state=cancelled")
	b.see("main", "A limit has dropped tasks that finished more than")
}

func (d *desk) refusedValue(t *testing.T, b *tab) {
	submitOrder(t, openOrderQueue(t, d.node, "limited"))
	b.open("queue?name=limited")
	b.act("main", "", "queue.override")
	b.confirm("3" + kb.Tab + kb.Tab + "abc")
	b.see("dialog[open] [role=alert]", "such as 10/s")
	b.screenshot("refused")

	b.confirm(strings.Repeat(kb.Backspace, 3) + "10/s")
	b.gone("dialog[open]", "")
	b.see("[aria-label=Settings] dd", "3 overridden")
	b.see("[aria-label=Settings] dd", "10 per")
}

func (d *desk) withdrawnValues(t *testing.T, b *tab) {
	bury(t, openOrderQueue(t, d.node, "private"), 1, "refused")
	b.open("queue?name=private&error=refused")
	b.see(taskRows, "Müller")
	d.noValues.Store(true)
	b.see(".outcome", "only with the permission")
	require.NotContains(t, b.text("document.body.innerText"), "Müller")
}

func (d *desk) hiddenLock(t *testing.T, b *tab) {
	d.noValues.Store(true)
	m := d.node.Mutex(once.Prefix + "payment-7")
	_, err := m.Lock(t.Context())
	require.NoError(t, err)
	background(t, func(ctx context.Context) error {
		_, err := m.Lock(ctx)
		return err
	})

	b.open("locks")
	b.see(".waitgraph", "clatter.once")
	b.see("tbody tr", "(hidden)")
	require.Equal(t, "0", b.text(`document.querySelectorAll('[href*=hidden], [data-target*=hidden]').length`))
}

func (d *desk) disconnected(t *testing.T, b *tab) {
	submitOrder(t, openOrderQueue(t, d.node, "offline"))
	b.open("queues")
	b.see("[data-action]:enabled", "Pause")

	b.text(`(window.realFetch ??= fetch, window.fetch = () => Promise.reject(new TypeError()), '')`)
	b.see(".notice", "Disconnected")
	b.see("[data-action]:disabled", "Pause")
	b.gone("[data-action]:enabled", "")

	b.text(`(window.fetch = (url, options) => realFetch.call(window, url, options), '')`)
	b.see("[data-action]:enabled", "Pause")
}
