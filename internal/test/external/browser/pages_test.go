package browser

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestEveryPageAndAction(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	b := newTab(t, serve(t, nodes[0], ui.Config{Authorize: ui.AllowAll}))
	for _, page := range []struct {
		name string
		test func(*testing.T, *tab, []*node.Node)
	}{
		{"locks", locks}, {"elections", elections}, {"sessions", sessions}, {"tasks", tasks}, {"queues", queues},
		{"steals", steals}, {"sagas", sagas}, {"saga repairs", sagaRepairs}, {"services", services}, {"keys", keys}, {"events", events}, {"keyboard", keyboard},
		{"sites", sites}, {"groups", groups}, {"limiters", limiters}, {"shards", shards}, {"transactions", transactions},
		{"fair keys", fairKeys},
	} {
		t.Run(page.name, func(t *testing.T) { page.test(t, b.in(t), nodes) })
	}
}

// inspected checks what holds for every page: users' text made no elements, and a phone needs no
// sideways scrolling.
func (b *tab) inspected(name string) {
	b.t.Helper()
	require.Equal(b.t, "0", b.text("document.querySelectorAll('body script, main img').length"))
	b.screenshot(name)
	b.do(chromedp.EmulateViewport(375, 700))
	b.wait("innerWidth === 375 && document.documentElement.scrollWidth <= 375")
	b.do(chromedp.EmulateViewport(1360, 900))
}

func locks(t *testing.T, b *tab, nodes []*node.Node) {
	ctx, name := t.Context(), hostile+"\u202egpj"
	shown := hostile + `\u202egpj`
	held, err := nodes[0].Mutex(name).Lock(ctx, lock.WithOwner("<img src=x>"))
	require.NoError(t, err)
	for place, i := range []int{2, 1} {
		background(t, func(ctx context.Context) error {
			_, err := nodes[i].Mutex(name).Lock(ctx)
			return err
		})
		eventually(t, func() bool { info, _ := nodes[0].Mutex(name).Info(ctx); return info.Waiting == place+1 })
	}
	permits, err := nodes[1].Semaphore("exports", 5).Acquire(ctx, 2)
	require.NoError(t, err)

	b.open("locks")
	b.see("td .order", "n2n1")
	b.see(".waitgraph a", shown)
	b.wait("document.querySelectorAll('.waitgraph .edge').length === 3")
	b.inspected("locks")
	b.click("td a", shown)
	b.see("h1", shown)
	b.see("[aria-label='Waiters, in order'] tbody tr:first-child", "n2")
	b.inspected("lock")

	b.act(".title", shown, "lock.revoke")
	b.confirm("maintenance")
	b.succeeded("Revoked lock " + shown)
	eventually(t, func() bool { return held.Context().Err() != nil })
	require.ErrorContains(t, context.Cause(held.Context()), "maintenance")
	_ = held.Unlock(ctx) // it reports the revocation
	b.see("[aria-label=Holders] tbody", "n2")

	b.open("locks?kind=semaphore")
	b.see("tbody tr", "exports")
	b.see("tbody .badge", "× 2")
	require.NoError(t, permits.Unlock(ctx))
}

func elections(t *testing.T, b *tab, nodes []*node.Node) {
	b.open("elections")
	for i, n := range nodes[:2] {
		background(t, func(ctx context.Context) error {
			return n.Election(hostile).Run(ctx, func(ctx context.Context, _ *election.Leadership) error { <-ctx.Done(); return nil })
		})
		b.see([]string{".timeline", ".order"}[i], n.Name())
	}
	b.act(".card", hostile, "election.transfer")
	b.confirm("")
	b.succeeded("Transferred election " + hostile + " to n1")
	b.click("summary", "History: 2 terms")
	b.see("details[open] tbody tr:first-child", "n1")
	b.see("details[open] tbody tr:last-child", "n0")
	b.inspected("elections")
}

func sessions(t *testing.T, b *tab, nodes []*node.Node) {
	s, err := nodes[1].Session(t.Context(), 10*time.Minute)
	require.NoError(t, err)
	id := s.ID().String()
	b.open("sessions")
	b.see("tbody tr", id+"n1open")
	b.inspected("sessions")
	b.actOnRow(id, "session.close")
	b.confirm("<b>stuck</b>")
	b.succeeded("Closed session " + id)
	eventually(t, func() bool { return s.Err() != nil })
	require.ErrorContains(t, s.Err(), "<b>stuck</b>")
}

type mail struct {
	To string
	ID uint64
}

func openQueue(t *testing.T, n *node.Node, name string, cfg workqueue.Config) *workqueue.Queue[mail] {
	t.Helper()
	q, err := workqueue.Open[mail](n, name, cfg)
	require.NoError(t, err)
	return q
}

func submit(t *testing.T, q *workqueue.Queue[mail], opts ...workqueue.TaskOption) workqueue.TaskID {
	t.Helper()
	id, err := q.Submit(t.Context(), mail{"<script>", 1<<63 + 1}, opts...)
	require.NoError(t, err)
	return id
}

func stateOf(t *testing.T, q *workqueue.Queue[mail], id workqueue.TaskID) string {
	t.Helper()
	info, err := q.Info(t.Context(), id)
	require.NoError(t, err)
	return info.State
}

func tasks(t *testing.T, b *tab, nodes []*node.Node) {
	q := openQueue(t, nodes[1], hostile, workqueue.Config{})
	for range 30 {
		submit(t, q)
	}
	id := submit(t, q, workqueue.Delay(time.Hour), workqueue.OrderKey("customer 7"))

	b.open("queues")
	b.click("td a", hostile)
	b.wait("document.querySelectorAll('[aria-label=Tasks] tbody tr').length === 25")
	b.click(".pager a", "Next page")
	b.wait("document.querySelectorAll('[aria-label=Tasks] tbody tr').length === 6")
	b.inspected("queue")
	b.search("customer 7" + kb.Enter)
	b.wait("document.querySelectorAll('[aria-label=Tasks] tbody tr').length === 1")
	require.Equal(t, "customer 7", b.text("document.activeElement.value"))

	b.click("td a", string(id))
	b.see(".notice", "delayed until")
	b.see("pre", `"To": "<script>"`)
	b.see("pre", "9223372036854775809")
	b.inspected("task")
	b.act(".title", "", "task.run")
	b.succeeded("Made task " + string(id))
	require.Equal(t, "ready", stateOf(t, q, id))
	b.act(".title", "", "task.cancel")
	b.confirm("")
	b.succeeded("Cancelled task " + string(id))
	require.Equal(t, "cancelled", stateOf(t, q, id))
	severalTasks(t, b, openQueue(t, nodes[1], "several", workqueue.Config{}))
}

func severalTasks(t *testing.T, b *tab, q *workqueue.Queue[mail]) {
	later := workqueue.Delay(time.Hour)
	oldest, newest := submit(t, q, later), submit(t, q, later)
	b.open("queue?name=several&state=scheduled")
	b.see("[aria-label=Tasks] tbody", "9223372036854775809")
	b.click("tbody [type=checkbox]", "")
	b.inspected("selection")
	b.act("main", "", "tasks.cancel")
	b.confirm("")
	b.succeeded("Cancelled 1 task")
	require.Equal(t, "cancelled", stateOf(t, q, newest))
	b.click("button", "Run all")
	b.confirm("")
	b.succeeded("Ended the delay of 1 task")
	require.Equal(t, "ready", stateOf(t, q, oldest))

	b.act("main", "", "queue.override")
	b.confirm("3")
	b.see("[aria-label=Settings] dd", "3 overridden")
	b.act("main", "", "queue.reset")
	b.confirm("")
	b.succeeded("Reset the limits")
}

func queues(t *testing.T, b *tab, nodes []*node.Node) {
	ctx, q := t.Context(), openQueue(t, nodes[1], "letters", workqueue.Config{Lease: time.Minute})
	stats := func() workqueue.Stats {
		s, err := q.Stats(ctx)
		require.NoError(t, err)
		return s
	}
	// bury turns all ready tasks into dead letters, and leaves the queue without a worker.
	bury := func(dead int) {
		working, stop := context.WithCancel(ctx)
		done := make(chan error)
		go func() {
			done <- q.Handle(working, func(context.Context, *workqueue.Task[mail]) error { return workqueue.Dead(errors.New(hostile)) }, workqueue.Workers{})
		}()
		eventually(t, func() bool { return stats().Dead == dead })
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		eventually(t, func() bool { return len(stats().Nodes) == 0 })
	}
	one := submit(t, q)
	submit(t, q)
	submit(t, q)
	bury(3)
	require.NoError(t, q.Cron(ctx, hostile, workqueue.Every(10000*time.Hour), func(time.Time) mail { return mail{} }, workqueue.RunOnce))

	b.open("queues")
	b.act("tbody tr", "letters", "queue.pause")
	b.succeeded("Paused queue letters")
	require.True(t, stats().Paused)
	b.act("tbody tr", "letters", "queue.resume")
	b.succeeded("Resumed queue letters")
	require.False(t, stats().Paused)
	b.inspected("queues")
	b.act("[aria-label=Schedules] tbody tr", hostile, "schedule.pause")
	b.succeeded("Paused schedule " + hostile)
	b.act("[aria-label=Schedules] tbody tr", hostile, "schedule.resume")
	b.succeeded("Resumed schedule " + hostile)
	b.act("[aria-label=Schedules] tbody tr", hostile, "schedule.remove")
	b.confirm("")
	b.succeeded("Removed schedule " + hostile)
	require.Empty(t, stats().Schedules)

	b.click("td a.badge", "3")
	b.see("[aria-label=Tasks] tbody", hostile)
	b.actOnRow(string(one), "task.redrive")
	b.succeeded("Redrove task " + string(one))
	require.Equal(t, "ready", stateOf(t, q, one))
	b.act("main", "", "tasks.redrive")
	b.confirm("")
	b.succeeded("Redrove 2 tasks")
	require.Equal(t, 3, stats().Ready)

	b.act(".title", "", "queue.delete")
	b.confirm("letters")
	b.see("#toast .bad", "unfinished")
	bury(3)
	b.act("main", "", "tasks.delete")
	b.confirm("letter")
	b.see("dialog[open] label:has(:invalid)", "")
	b.do(chromedp.KeyEvent("s" + kb.Enter))
	b.succeeded("Deleted 3 tasks")
	require.Zero(t, stats().Dead)
	b.act(".title", "", "queue.delete")
	b.confirm("letters")
	b.succeeded("Deleted queue letters")
	b.see("main[data-page=queues]", "")
	b.gone("td a", "letters")
}

func steals(t *testing.T, b *tab, nodes []*node.Node) {
	volatile := workqueue.Config{Mode: workqueue.Volatile}
	q, thief := openQueue(t, nodes[0], "fast", volatile), openQueue(t, nodes[2], "fast", volatile)
	background(t, func(ctx context.Context) error {
		return thief.Handle(ctx, func(context.Context, *workqueue.Task[mail]) error { return nil }, workqueue.Workers{})
	})
	_, err := q.Wait(t.Context(), submit(t, q))
	require.NoError(t, err)
	b.open("queues")
	b.click("[aria-label='Volatile queues'] a", "fast")
	b.see(".heatmap .heat5[title^='n2 took'][title$='from n0']", "")
	b.inspected("steals")
}

func sagas(t *testing.T, b *tab, nodes []*node.Node) {
	var repaired atomic.Bool
	ctx := t.Context()
	s, err := saga.Open(nodes[1], "<script>", saga.Config{},
		saga.Step[string]{Name: "<img src=x>", Do: func(context.Context, saga.Call, *string) error { return nil }},
		saga.Step[string]{Name: "ship", Final: true, Attempts: 1, Do: func(context.Context, saga.Call, *string) error {
			if repaired.Load() {
				return nil
			}
			return errors.New("the carrier is down")
		}})
	require.NoError(t, err)
	outcome := func(id string) saga.Status {
		run, err := s.Wait(ctx, id)
		require.NoError(t, err)
		return run.Status
	}
	require.NoError(t, errors.Join(s.Start(ctx, "unwanted", ""), s.Start(ctx, hostile, "parcel")))

	b.open("sagas")
	b.act("tbody tr", "unwanted", "saga.abort")
	b.confirm("")
	b.succeeded("Aborted run unwanted")
	background(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{}) })
	require.Equal(t, []saga.Status{saga.Undone, saga.Stuck}, []saga.Status{outcome("unwanted"), outcome(hostile)})
	b.click(".tabs a", "Stuck")
	b.see("tbody tr", "the carrier is down")
	b.inspected("sagas")
	b.open("queue?state=dead&name=" + url.QueryEscape(saga.Prefix+"<script>"))
	b.see(".title a", "Show the runs")
	b.click("[aria-label=Tasks] td a", "")
	b.click(".facts a", hostile)
	b.see("main[data-page=run]", "")
	b.open("sagas?status=stuck&name=" + url.QueryEscape("<script>"))
	b.click("td a", hostile)
	b.see("pre", "parcel")
	b.inspected("run")
	repaired.Store(true)
	b.act(".title", "", "saga.redrive")
	b.succeeded("Redrove run " + hostile)
	require.Equal(t, saga.Done, outcome(hostile))
}

func keys(t *testing.T, b *tab, nodes []*node.Node) {
	ctx, store, key := t.Context(), nodes[1].KV(""), "config/"+strings.ReplaceAll(hostile, "/", "")
	_, err := store.Txn(ctx, func(tx *kv.Tx) error {
		tx.Put(key, []byte(hostile))
		for i := range 60 {
			tx.Put(fmt.Sprintf("config/users/%02d", i), nil)
		}
		return nil
	})
	require.NoError(t, err)

	b.open("keys")
	b.click(".entry", "config/")
	b.click(".entry", "users/")
	b.see(".entry .name", "49")
	b.click(".tree button", "Next keys")
	b.see(".entry .name", "59")
	b.click("a.entry", "<script>")
	b.see("pre", hostile)
	b.inspected("keys")
	b.act("main", "", "key.delete")
	b.confirm("")
	b.succeeded("Deleted key " + key)
	_, err = store.Get(ctx, key)
	require.ErrorIs(t, err, kv.ErrNotFound)
	b.gone("a.entry", "<script>")
}

func events(t *testing.T, b *tab, nodes []*node.Node) {
	b.open("events")
	guest, err := node.Start(t.Context(), node.Config{Name: "guest", Join: []string{nodes[0].Addr()}, NonVoter: true, Logger: quiet})
	require.NoError(t, err)
	defer func() { require.NoError(t, guest.Leave(t.Context())) }()
	b.see(".events li", "Node guest joined")
	b.inspected("events")
	b.click(".tabs a", "Raft")
	b.gone(".events li", "guest")
	b.open("events?text=" + url.QueryEscape("GUEST JOINED"))
	b.wait("document.querySelectorAll('.events li').length === 1 && " + find(".events li", "guest"))
}

func keyboard(t *testing.T, b *tab, _ []*node.Node) {
	b.open("overview")
	b.see("[aria-label=Nodes]", "rack=<script>")
	b.inspected("overview")
	b.text("document.querySelector('.skip').focus()")
	b.do(chromedp.KeyEvent(kb.Tab + kb.Tab + kb.Tab + kb.Enter)) // the logo, Overview, Locks
	b.wait("document.activeElement === " + find("h1", "Locks"))

	// Focus and what was typed outlast live updates.
	b.see("main[data-page=locks]", "")
	b.search("abc")
	b.see(".empty", "No name in use begins with that")
	b.do(chromedp.KeyEvent("d"))
	b.wait("location.hash === '#/locks?prefix=abcd' && document.activeElement.value === 'abcd'")

	background := "getComputedStyle(document.body).backgroundColor"
	before := b.text(background)
	b.text("document.getElementById('theme').focus()")
	b.do(chromedp.KeyEvent(kb.Enter))
	require.NotEqual(t, before, b.text(background))
}

func TestWithoutAuthorizationNoValueAndNoButtonIsShown(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	_, err := n.KV("").Put(t.Context(), "password", []byte("hunter2"))
	require.NoError(t, err)
	id := submit(t, openQueue(t, n, "mail", workqueue.Config{}))

	b := newTab(t, serve(t, n, ui.Config{}))
	for _, route := range []string{"keys?id=password", "task?queue=mail&id=" + string(id)} {
		b.open(route)
		b.see(".empty", "Hidden")
		require.Equal(t, "0", b.text("document.querySelectorAll('pre, [data-action]').length"))
	}
	b.see(".settings", "read-only")

	require.NoError(t, n.Close())
	b.see(".notice", "Disconnected")
}

func groups(t *testing.T, b *tab, nodes []*node.Node) {
	q, err := workqueue.Open[mail](nodes[0], "imports", workqueue.Config{})
	require.NoError(t, err)
	g, err := q.OpenGroup(t.Context(), mail{}, workqueue.Unique(hostile, 0))
	require.NoError(t, err)
	require.NoError(t, q.Cancel(t.Context(), submit(t, q, workqueue.InGroup(g)), ""))
	require.NoError(t, q.Cron(t.Context(), "nightly", workqueue.Every(10000*time.Hour), func(time.Time) mail { return mail{} }, workqueue.RunOnce))

	b.open("queues")
	b.click("td a.name", "imports")
	b.see("[aria-label=Groups] tbody", "1 of 1")
	b.inspected("groups")
	b.act("[aria-label=Groups] tbody tr", hostile, "group.close")
	b.confirm("")
	b.succeeded("Closed group " + string(g.ID))
	require.Equal(t, "ready", stateOf(t, q, g.ID))
	b.act("[aria-label=Schedules] tbody tr", "nightly", "schedule.run")
	b.confirm("")
	b.succeeded("Submitted task")
}
