//go:build whitebox

package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// What a node is told can be lost, late or doubled. A stream loses only its end, but the
// end comes at any notice, and an old stream may still be read when the next one is up.
// The table is kind of notice x fault; each kind is a scenario that says what must be
// true whatever happened to one notice of that kind.
var kinds = []struct {
	name string
	play func(t *testing.T, w *scene)
}{
	{"answer of a command", playAdd},
	{"answer of a Lock", playLock},
	{"answer of an Unlock", playUnlock},
	{"grant", playGrant},
	{"answer of a Submit", playSubmit},
	{"answer to the settings of a queue", func(t *testing.T, w *scene) { playFirstTask(t, w, command.OpQueue) }},
	{"answer of a Want", func(t *testing.T, w *scene) { playFirstTask(t, w, command.OpWant) }},
	{"assignment", playAssignment},
	{"answer of a Finish", playFinish},
	{"cancellation", playCancellation},
	{"answer of a CancelWait", playCancelWait},
	{"answer of a renewal", playRenewal},
	{"answer of an opening", playOpening},
	{"answer of a read", playRead},
}

type fault string

const (
	lost    fault = "lost"
	broken  fault = "lost with its stream"
	late    fault = "after the retry"
	elected fault = "after a change of leader"
	doubled fault = "doubled"
)

func TestNoFateOfANoticeBreaksAPromise(t *testing.T) {
	testsize.Large(t)
	for _, k := range kinds {
		for _, f := range []fault{lost, broken, late, elected, doubled} {
			t.Run(k.name+"/"+string(f), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { k.play(t, newScene(t, f)) })
			})
		}
	}
}

const (
	sceneTTL = 10 * time.Second
	soon     = 5 * time.Second // two renewals and a read, or an election and a renewal
)

// scene is a cluster of three voters and x, a node without a vote, so that all that x is
// told comes over one stream.
type scene struct {
	t     *testing.T
	ctx   context.Context // ends what a broken promise would let wait for ever
	fault fault
	c     *nodetest.Cluster
	x     *node.Node
	other *node.Node // does not lead, and is never crashed

	armed  atomic.Pointer[func(*client.Notice) bool]
	caught chan *client.Notice
	kept   *client.Notice
}

func newScene(t *testing.T, f fault) *scene {
	c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) {
		c.SessionTTL, c.NonVoter, c.Expect = sceneTTL, i == 3, 3
	}))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	w := &scene{t: t, ctx: ctx, fault: f, c: c, x: c.Node(3), caught: make(chan *client.Notice, 1)}
	lead := c.WaitLeader(t.Context())
	for i := range 3 {
		if c.Node(i).Name() != lead {
			w.other = c.Node(i)
		}
	}
	var silenced atomic.Uint64 // a call that is late is sent again, and must lose that answer too
	primitive.Keeper(w.x).Unobserved.(*client.Client).Intercept(func(n *client.Notice) bool {
		if n.Call != 0 && n.Call == silenced.Load() {
			return false
		}
		want := w.armed.Load()
		if want == nil || !(*want)(n) || !w.armed.CompareAndSwap(want, nil) {
			return true
		}
		if f == doubled {
			n.Deliver()
		}
		if f == lost {
			silenced.Store(n.Call)
		}
		w.caught <- n
		return f == doubled
	})
	return w
}

// arm names the notice that the fault is for: the next one of its kind.
func (w *scene) arm(is func(*client.Notice) bool) { w.armed.Store(&is) }

func answers(op command.Op) func(*client.Notice) bool {
	return func(n *client.Notice) bool { return n.Op == op }
}

func events(kind command.EventKind) func(*client.Notice) bool {
	return func(n *client.Notice) bool { return n.Event == kind }
}

// during carries the fault out while call runs, and returns how call ended.
func (w *scene) during(call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case w.kept = <-w.caught:
	case <-time.After(time.Minute):
		w.t.Fatal("vacuous: there was no such notice")
	}
	switch w.fault {
	case broken, late:
		primitive.Keeper(w.x).Unobserved.(*client.Client).Break()
	case elected:
		w.c.Crash(w.c.Index(w.c.WaitLeader(w.t.Context())))
		w.c.WaitLeader(w.t.Context())
	}
	return <-done
}

// take receives from ch what must come.
func take[T any](w *scene, ch <-chan T) (v T, err error) {
	select {
	case v = <-ch:
	case <-w.ctx.Done():
		err = context.Cause(w.ctx)
	}
	return v, err
}

// takes is take on the goroutine of the test.
func takes[T any](w *scene, ch <-chan T) T {
	v, err := take(w, ch)
	require.NoError(w.t, err)
	return v
}

// arrive brings in what is late, or the copy of what was doubled.
func (w *scene) arrive() {
	switch w.fault {
	case late, elected, doubled:
		w.kept.Deliver()
		time.Sleep(100 * time.Millisecond)
	}
}

// patience is the time of a call: where the answer is lost and nothing else, only the end
// of the call's ctx ends it.
func (w *scene) patience() (context.Context, context.CancelFunc) {
	return context.WithTimeout(w.ctx, 3*sceneTTL)
}

func playAdd(t *testing.T, w *scene) {
	n := w.x.Counter("n")
	_, err := n.Add(w.ctx, 1)
	require.NoError(t, err)
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(answers(command.OpAdd))
	var got int64
	err = w.during(func() (err error) { got, err = n.Add(ctx, 5); return err })
	if w.fault == lost {
		require.ErrorIs(t, err, consensus.ErrUnknown)
		require.NotErrorIs(t, err, consensus.ErrNoQuorum, "it has happened")
		got, err = consensus.Retry[int64](w.ctx, err)
	}
	require.NoError(t, err)
	require.Equal(t, int64(6), got)
	w.arrive()
	got, err = n.Add(w.ctx, 1)
	require.NoError(t, err)
	require.Equal(t, int64(7), got, "applied once")
}

func playLock(t *testing.T, w *scene) {
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(answers(command.OpAcquire))
	var h *lock.Hold
	err := w.during(func() (err error) { h, err = w.x.Mutex("m").Lock(ctx); return err })
	if w.fault == lost {
		require.ErrorIs(t, err, context.DeadlineExceeded)
	} else {
		require.NoError(t, err)
		w.arrive()
		time.Sleep(3 * sceneTTL)
		require.NoError(t, h.Verify(w.ctx))
		require.NoError(t, h.Unlock(w.ctx))
	}
	began := time.Now()
	next, err := w.other.Mutex("m").Lock(w.ctx)
	require.NoError(t, err)
	require.Less(t, time.Since(began), soon, "nobody has what no call returned")
	require.Equal(t, numbertest.Base(t, w.other)+2, next.Token())
}

func playUnlock(t *testing.T, w *scene) {
	m := w.x.Mutex("m")
	h, err := m.Lock(w.ctx)
	require.NoError(t, err)
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(answers(command.OpRelease))
	err = w.during(func() error { return h.Unlock(ctx) })
	require.Equal(t, w.fault == lost, err != nil, "%v", err)
	again, err := m.Lock(w.ctx)
	require.NoError(t, err)
	require.Equal(t, h.Token()+1, again.Token())
	w.arrive()
	require.NoError(t, h.Unlock(w.ctx))
	time.Sleep(3 * sceneTTL) // what goes on in the background has been repeated
	require.NoError(t, again.Verify(w.ctx), "a repeated Unlock frees no later hold")
	require.NoError(t, again.Unlock(w.ctx))
}

// queue makes x stand in line for "m" behind a hold of other.
func (w *scene) queue(ctx context.Context) (first *lock.Hold, second chan *lock.Hold) {
	first, err := w.other.Mutex("m").Lock(w.ctx)
	require.NoError(w.t, err)
	second = make(chan *lock.Hold, 1)
	go func() {
		h, err := w.x.Mutex("m").Lock(ctx)
		if err == nil {
			second <- h
		}
		close(second)
	}()
	for {
		info, err := w.other.Mutex("m").Info(w.ctx)
		require.NoError(w.t, err)
		if len(info.Waiters) == 1 {
			return first, second
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func playGrant(t *testing.T, w *scene) {
	first, second := w.queue(w.ctx)
	w.arm(events(command.EventGranted))
	began := time.Now()
	var h *lock.Hold
	require.NoError(t, w.during(func() error {
		if err := first.Unlock(w.ctx); err != nil {
			return err
		}
		var err error
		h, err = take(w, second)
		return err
	}))
	require.Less(t, time.Since(began), soon, "a lost grant is found by the next renewal")
	require.Equal(t, first.Token()+1, h.Token())
	require.NoError(t, h.Unlock(w.ctx))

	third, fourth := w.queue(w.ctx)
	w.arrive()
	require.Empty(t, fourth, "the news of one grant is not that of another")
	require.NoError(t, third.Verify(w.ctx))
	require.NoError(t, third.Unlock(w.ctx))
	h = takes(w, fourth)
	require.NotNil(t, h)
	require.NoError(t, h.Unlock(w.ctx))
}

func playCancelWait(t *testing.T, w *scene) {
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	first, second := w.queue(ctx)
	w.arm(answers(command.OpCancelWait))
	require.NoError(t, w.during(func() error {
		cancel()
		if h, err := take(w, second); h != nil || err != nil {
			return fmt.Errorf("a Lock whose ctx has ended: %v, %w", h, err)
		}
		return first.Unlock(w.ctx)
	}))
	began := time.Now()
	h, err := w.other.Mutex("m").Lock(w.ctx)
	require.NoError(t, err)
	require.Less(t, time.Since(began), soon, "no zombie stands in line")
	require.NoError(t, h.Unlock(w.ctx))
	h, err = w.x.Mutex("m").Lock(w.ctx)
	require.NoError(t, err)
	w.arrive()
	time.Sleep(3 * sceneTTL) // it is repeated until it is answered
	require.NoError(t, h.Verify(w.ctx), "what cancels one request leaves a later hold alone")
	require.NoError(t, h.Unlock(w.ctx))
}

// jobs is a queue whose handler runs on x and tells what it does.
type jobs struct {
	submit *workqueue.Queue[int] // on other
	starts chan int
	ends   chan error // of the handlers' ctx; nil for one that was let go
	next   chan struct{}
	busy   atomic.Int32
}

func (w *scene) jobs() *jobs {
	j := &jobs{starts: make(chan int, 100), ends: make(chan error, 100), next: make(chan struct{})}
	q, err := workqueue.Open[int](w.x, "q", workqueue.Config{Lease: sceneTTL})
	require.NoError(w.t, err)
	j.submit, err = workqueue.Open[int](w.other, "q", workqueue.Config{Lease: sceneTTL})
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(w.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = q.Handle(ctx, func(ctx context.Context, task *workqueue.Task[int]) error {
			if j.busy.Add(1) > 1 {
				w.t.Errorf("task %d starts while another runs", task.Payload)
			}
			defer j.busy.Add(-1)
			j.starts <- task.Payload
			select {
			case <-j.next:
				j.ends <- nil
			case <-ctx.Done():
				j.ends <- context.Cause(ctx)
			}
			return nil
		}, workqueue.Workers{N: 1})
	}()
	w.t.Cleanup(func() { cancel(); <-done })
	time.Sleep(time.Second) // its wish is in the ledger
	return j
}

func playSubmit(t *testing.T, w *scene) {
	q, err := workqueue.Open[int](w.x, "q", workqueue.Config{})
	require.NoError(t, err)
	_, err = q.Submit(w.ctx, 1)
	require.NoError(t, err)
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(answers(command.OpSubmit))
	var id workqueue.TaskID
	err = w.during(func() (err error) { id, err = q.Submit(ctx, 2); return err })
	if w.fault == lost {
		require.ErrorIs(t, err, consensus.ErrUnknown)
		id, err = consensus.Retry[workqueue.TaskID](w.ctx, err)
	}
	require.NoError(t, err)
	w.arrive()
	s, err := q.Stats(w.ctx)
	require.NoError(t, err)
	require.Equal(t, 2, s.Ready, "submitted once")
	require.NoError(t, q.Cancel(w.ctx, id, "it is the one that was submitted"))
}

// playFirstTask is about the answers that a node needs before it gets its first task.
func playFirstTask(t *testing.T, w *scene, op command.Op) {
	w.arm(answers(op))
	var j *jobs
	require.NoError(t, w.during(func() error { j = w.jobs(); return nil }))
	w.arrive()
	for i := range 5 {
		began := time.Now()
		id, err := j.submit.Submit(w.ctx, i)
		require.NoError(t, err)
		require.Equal(t, i, takes(w, j.starts))
		require.Less(t, time.Since(began), 2*soon, "a worker without work asks for more")
		j.next <- struct{}{}
		_, err = j.submit.Wait(w.ctx, id)
		require.NoError(t, err)
	}
}

func playFinish(t *testing.T, w *scene) {
	j := w.jobs()
	w.arm(answers(command.OpFinish))
	var ids []workqueue.TaskID
	require.NoError(t, w.during(func() error {
		for i := range 3 {
			id, err := j.submit.Submit(w.ctx, i)
			if err != nil {
				return err
			}
			ids = append(ids, id)
		}
		for range ids {
			if _, err := take(w, j.starts); err != nil {
				return err
			}
			j.next <- struct{}{}
		}
		return nil
	}))
	began := time.Now()
	for _, id := range ids {
		r, err := j.submit.Wait(w.ctx, id)
		require.NoError(t, err)
		require.Equal(t, "done", r.State)
		require.Equal(t, 1, r.Attempts)
	}
	require.Less(t, time.Since(began), 2*soon, "one answer that is lost holds up no other end")
	w.arrive()
	time.Sleep(soon)
	require.Empty(t, j.starts, "each runs once")
}

func playAssignment(t *testing.T, w *scene) {
	j := w.jobs()
	w.arm(events(command.EventAssigned))
	began := time.Now()
	var id workqueue.TaskID
	require.NoError(t, w.during(func() (err error) {
		if id, err = j.submit.Submit(w.ctx, 1); err == nil {
			_, err = take(w, j.starts)
		}
		return err
	}))
	require.Less(t, time.Since(began), soon, "no task belongs to a node that does not run it")
	w.arrive()
	j.next <- struct{}{}
	r, err := j.submit.Wait(w.ctx, id)
	require.NoError(t, err)
	require.Equal(t, 1, r.Attempts)
	w.arrive()
	time.Sleep(soon)
	require.Empty(t, j.starts, "it runs once")
}

func playCancellation(t *testing.T, w *scene) {
	j := w.jobs()
	id, err := j.submit.Submit(w.ctx, 1)
	require.NoError(t, err)
	require.Equal(t, 1, takes(w, j.starts))
	w.arm(events(command.EventCancel))
	began := time.Now()
	require.NoError(t, w.during(func() error {
		if err := j.submit.Cancel(w.ctx, id, "no"); err != nil {
			return err
		}
		end, err := take(w, j.ends)
		if err == nil && !errors.Is(end, workqueue.ErrCancelled) {
			err = fmt.Errorf("the handler's ctx: %w", end)
		}
		return err
	}))
	require.Less(t, time.Since(began), soon, "a lost cancellation is found by the next renewal")
	id, err = j.submit.Submit(w.ctx, 2)
	require.NoError(t, err)
	require.Equal(t, 2, takes(w, j.starts))
	w.arrive()
	j.next <- struct{}{}
	require.NoError(t, takes(w, j.ends), "the news of one cancellation is not that of another")
	r, err := j.submit.Wait(w.ctx, id)
	require.NoError(t, err)
	require.Equal(t, "done", r.State)
}

func playRenewal(t *testing.T, w *scene) {
	s, err := w.x.Session(w.ctx, sceneTTL)
	require.NoError(t, err)
	w.arm(answers(command.OpKeepAlive))
	require.NoError(t, w.during(func() error { time.Sleep(sceneTTL); return nil }))
	require.True(t, s.Valid())
	before := s.Deadline()
	w.arrive()
	require.GreaterOrEqual(t, s.Deadline(), before, "an old answer takes nothing away")
	require.LessOrEqual(t, time.Until(s.Deadline()), sceneTTL)
	time.Sleep(6 * sceneTTL)
	require.True(t, s.Valid())
}

// sessions counts the open ones among the ids around that of s.
func (w *scene) sessions(s *session.Session) (n int) {
	for id := max(s.ID(), 101) - 100; id < s.ID()+100; id++ {
		r, err := primitive.Keeper(w.x).Unobserved.Query(w.ctx, &command.Query{Kind: command.QuerySession, Session: command.SessionID(id)})
		require.NoError(w.t, err)
		if r.Code == command.OK {
			n++
		}
	}
	return n
}

func playOpening(t *testing.T, w *scene) {
	first, err := w.x.Session(w.ctx, sceneTTL)
	require.NoError(t, err)
	before := w.sessions(first)
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(answers(command.OpOpenSession))
	var s *session.Session
	err = w.during(func() (err error) { s, err = w.x.Session(ctx, sceneTTL); return err })
	if w.fault == lost {
		require.ErrorIs(t, err, consensus.ErrNoQuorum, "what it was wanted for has not happened")
		time.Sleep(2 * sceneTTL)
		require.Equal(t, before, w.sessions(first), "what nobody knows of expires")
		return
	}
	require.NoError(t, err)
	w.arrive()
	time.Sleep(3 * sceneTTL)
	require.True(t, s.Valid())
	require.Equal(t, before+1, w.sessions(s), "one was opened")
}

func playRead(t *testing.T, w *scene) {
	k := w.x.KV("")
	_, err := k.Put(w.ctx, "k", []byte("old"))
	require.NoError(t, err)
	ctx, cancel := w.patience()
	defer cancel()
	w.arm(func(n *client.Notice) bool { return n.Read })
	err = w.during(func() error {
		e, err := k.Get(ctx, "k")
		if err == nil && string(e.Value) != "old" {
			err = errors.New(string(e.Value))
		}
		return err
	})
	if w.fault == lost {
		require.ErrorIs(t, err, consensus.ErrNoQuorum, "nothing happened")
	} else {
		require.NoError(t, err)
	}
	_, err = k.Put(w.ctx, "k", []byte("new"))
	require.NoError(t, err)
	w.arrive()
	e, err := k.Get(w.ctx, "k")
	require.NoError(t, err)
	require.Equal(t, "new", string(e.Value), "no later read gets the answer of an earlier one")
}
