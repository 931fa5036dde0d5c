package volatile

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
)

// A wait for another node's task holds a call open, so that it learns of the end at once. But a node has only
// 256 calls to a peer and 4096 in all, and the awaited tasks need some to be stolen and reported. Waiters
// beyond a share of those are therefore served together, by polls that the origin answers at once.
const (
	maxHeldPerOrigin = 128
	maxHeld          = 1024

	maxPolled    = 4096 // tasks in one request
	minPollPause = 10 * time.Millisecond
	maxPollPause = 250 * time.Millisecond
	// pausePerTask is added for each polled task, which limits the traffic however many wait.
	pausePerTask = 10 * time.Microsecond
)

// remoteWaiters is the waits of this node for the tasks of others.
type remoteWaiters struct {
	mu      sync.Mutex // guards what follows, and the origins' users and polled
	origins map[string]*origin
	slots   chan struct{} // has an element for each held call; set once
}

// origin is the waits for the tasks of one node. It exists while there are some.
type origin struct {
	node   string
	slots  chan struct{} // has an element for each held call
	users  int
	polled map[polledQueue]map[uint64]*polledTask // a queue is listed while its poll runs
}

type polledQueue struct {
	name     string
	instance uint64
}

type polledTask struct {
	waiters int
	ended   chan struct{} // closed when answer is set
	answer  peermsg.WaitResponse
}

// use returns the origin of that name until release is called.
func (w *remoteWaiters) use(node string) (o *origin, release func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.origins == nil {
		w.origins, w.slots = map[string]*origin{}, make(chan struct{}, maxHeld)
	}
	if o = w.origins[node]; o == nil {
		o = &origin{node: node, slots: make(chan struct{}, maxHeldPerOrigin), polled: map[polledQueue]map[uint64]*polledTask{}}
		w.origins[node] = o
	}
	o.users++
	return o, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		o.users--
		if o.users == 0 {
			delete(w.origins, node)
		}
	}
}

// askOrigin waits for a task of another node for a while. The answer is empty if it has not ended by then.
func (e *Engine) askOrigin(ctx context.Context, node string, m *peermsg.WaitRequest) (a peermsg.WaitResponse, err error) {
	o, release := e.waiters.use(node)
	defer release()
	for _, slots := range []chan struct{}{o.slots, e.waiters.slots} {
		if ended, err := e.awaitSlot(ctx, slots, o, m); err != nil || ended.Finished || ended.Unknown {
			return ended, err
		}
		defer func() { <-slots }()
	}
	if !e.alive(node) { // or each round of waiters would wait for its own timeout
		return a, nil
	}
	raw, err := steal.Transfer(ctx, e.Env, holdWait, node, peermsg.MethodWait, m)
	if err == nil {
		err = peermsg.Decode(raw, &a)
	}
	return a, err
}

// awaitSlot takes a slot and returns an empty answer, unless a poll finds first that the task has ended.
func (e *Engine) awaitSlot(ctx context.Context, slots chan<- struct{}, o *origin, m *peermsg.WaitRequest) (a peermsg.WaitResponse, err error) {
	select {
	case slots <- struct{}{}:
		return a, nil
	default:
	}
	task, leave := e.joinPoll(o, m)
	defer leave()
	select {
	case slots <- struct{}{}:
		return a, nil
	case <-task.ended:
		return task.answer, nil
	case <-ctx.Done():
		return a, context.Cause(ctx)
	case <-e.Ctx.Done():
		return a, consensus.ErrClosed
	}
}

// joinPoll has a task polled until it ends or leave is called.
func (e *Engine) joinPoll(o *origin, m *peermsg.WaitRequest) (task *polledTask, leave func()) {
	w, q := &e.waiters, polledQueue{m.Queue, m.Instance}
	w.mu.Lock()
	defer w.mu.Unlock()
	tasks := o.polled[q]
	if tasks == nil {
		tasks = map[uint64]*polledTask{}
		o.polled[q] = tasks
		e.Go(func() { e.poll(o, q) })
	}
	if task = tasks[m.Number]; task == nil {
		task = &polledTask{ended: make(chan struct{})}
		tasks[m.Number] = task
	}
	task.waiters++
	return task, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		task.waiters--
		if task.waiters == 0 && tasks[m.Number] == task {
			delete(tasks, m.Number)
		}
	}
}

// poll asks for the polled tasks of a queue until there are none, and slows down while none ends.
func (e *Engine) poll(o *origin, q polledQueue) {
	for pause := minPollPause; ; pause = min(2*pause, maxPollPause) {
		e.waiters.mu.Lock()
		numbers := slices.Collect(maps.Keys(o.polled[q]))
		if len(numbers) == 0 {
			delete(o.polled, q)
		}
		e.waiters.mu.Unlock()
		if e.pollOnce(o, q, numbers) {
			pause = minPollPause
		}
		if len(numbers) == 0 || !e.Sleep(pause+time.Duration(len(numbers))*pausePerTask) {
			return
		}
	}
}

// pollOnce reports whether any of the tasks has ended. It ignores errors, because each waiter meets a
// lasting one in its own call.
func (e *Engine) pollOnce(o *origin, q polledQueue, numbers []uint64) (ended bool) {
	for len(numbers) > 0 {
		m := peermsg.PollRequest{Queue: q.name, Instance: q.instance, Numbers: numbers[:min(len(numbers), maxPolled)]}
		var a peermsg.PollResponse
		raw, err := steal.Transfer(e.Ctx, e.Env, 0, o.node, peermsg.MethodPoll, &m)
		if err != nil || peermsg.Decode(raw, &a) != nil || a.Examined == 0 {
			break
		}
		numbers = numbers[min(a.Examined, len(numbers)):]
		e.waiters.mu.Lock()
		for _, t := range a.Ended {
			if task := o.polled[q][t.Number]; task != nil && (t.Finished || t.Unknown) {
				task.answer, ended = t.WaitResponse, true
				close(task.ended)
				delete(o.polled[q], t.Number)
			}
		}
		e.waiters.mu.Unlock()
	}
	return ended
}

func (e *Engine) onPoll(_ context.Context, _ string, _ uint64, req []byte) ([]byte, error) {
	var m peermsg.PollRequest
	if err := peermsg.Decode(req, &m); err != nil {
		return nil, err
	}
	if e.Ctx.Err() != nil {
		return nil, consensus.ErrClosed
	}
	var a peermsg.PollResponse
	v := e.volatile(m.Queue)
	for size := 0; a.Examined < min(len(m.Numbers), maxPolled) && size < peermsg.MaxBatchBytes; a.Examined++ {
		t := peermsg.PolledTask{Number: m.Numbers[a.Examined], Unknown: true}
		if v != nil && m.Instance == e.Instance {
			t.WaitResponse = v.peek(t.Number)
		}
		if t.Finished || t.Unknown {
			a.Ended, size = append(a.Ended, t), size+executor.ResultSize(&t.Result)
		}
	}
	return peermsg.Encode(&a), nil
}

// peek returns the result of a task of this node without waiting for it.
func (v *Queue) peek(number uint64) peermsg.WaitResponse {
	sh := v.shard(number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	e := sh.entry(number)
	if e == nil || e.record != nil {
		return peermsg.WaitResponse{Unknown: e == nil}
	}
	return peermsg.WaitResponse{Finished: true, Result: v.result(e)}
}
