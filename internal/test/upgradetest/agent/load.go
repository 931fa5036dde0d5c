//go:build upgrade

package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	wq "github.com/clatter-go/clatter/workqueue"
)

// load makes calls while other nodes come and go. A majority is always up, so no call may fail.
// All nodes append their acknowledged calls to one journal, as lines of "KIND ID RESULT".
type load struct {
	n                 *node.Node
	journal           *os.File
	id                string // differs between the runs of a node
	durable, volatile *wq.Queue[string]

	calls  map[string]func(*load, context.Context, string) (string, error)
	audits map[string]func(context.Context, []string) // by kind of call; each gets the results of this node's calls

	added    atomic.Int64 // the acknowledged increments of the counter "rounds"
	stopping atomic.Bool
	callers  sync.WaitGroup
}

// calls has the kinds of calls. Each gets a unique ID, and returns a result for the journal.
var calls = map[string]func(*load, context.Context, string) (string, error){
	"put": (*load).put, "add": (*load).add, "lock": (*load).lock,
	"task": (*load).submit, "reserve": (*load).reserve, "volatile": (*load).submitVolatile,
}

// addValues adds the calls of a valueLoad. It is nil below build level 8.
var addValues func(*load)

// newLoad starts the node's workers, which run until the process ends.
func newLoad(n *node.Node, journal string) *load {
	l := &load{
		n: n, journal: openForAppend(journal), id: fmt.Sprint(n.Name(), "-", time.Now().UnixNano()),
		calls: maps.Clone(calls), audits: map[string]func(context.Context, []string){},
		durable:  must(wq.Open[string](n, "load", wq.Config{})),
		volatile: must(wq.Open[string](n, "stolen", wq.Config{Mode: wq.Volatile})),
	}
	echo := func(_ context.Context, t *wq.Task[string]) error {
		time.Sleep(time.Millisecond)
		if rand.N(30) == 0 { // so that the tasks behind it are worth stealing
			time.Sleep(60 * time.Millisecond)
		}
		return t.SetResult(t.Payload)
	}
	for _, q := range []*wq.Queue[string]{l.durable, l.volatile} {
		go func() { _ = q.Handle(context.Background(), echo, wq.Workers{N: 1}) }() // if it ends early, the audit finds unfinished tasks
	}
	return l
}

// openForAppend opens a file to which several processes append lines, each with one write.
func openForAppend(path string) *os.File {
	return must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
}

// start repeats each kind of call until stop is called.
func (l *load) start(pause time.Duration) {
	for kind, call := range l.calls {
		l.callers.Go(func() {
			for i := 0; !l.stopping.Load(); i++ {
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				id := fmt.Sprint(l.id, "-", i)
				result, err := call(l, ctx, id)
				cancel()
				if err != nil {
					exitOnError(fmt.Errorf("%s under load: %w", kind, err))
				}
				l.record(kind, id, result)
				time.Sleep(pause)
			}
		})
	}
}

func (l *load) stop() {
	l.stopping.Store(true)
	l.callers.Wait()
}

func (l *load) record(kind, id, result string) {
	exitOnError(errorOf(fmt.Fprintln(l.journal, kind, id, result)))
}

func (l *load) put(ctx context.Context, id string) (string, error) {
	rev, err := l.n.KV("load/").Put(ctx, id, []byte(id))
	return fmt.Sprint(rev), err
}

// add also records its attempt, so that the audit can tell if one was applied twice.
func (l *load) add(ctx context.Context, id string) (string, error) {
	l.record("attempt", id, "")
	defer l.added.Add(1)
	return number(l.n.Counter("rounds").Add(ctx, 1))
}

// lock appends the holder's token to a list, so that the list has the order of the holds.
func (l *load) lock(ctx context.Context, _ string) (key string, err error) {
	err = l.n.Mutex("lock").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		e, err := l.n.KV("load/").Append(ctx, "token", fmt.Append(nil, h.Token()), kv.Guard(h))
		key = e.Key
		return errors.Join(err, l.n.Fence().Admit(ctx, "lock", h.Token()))
	})
	return key, err
}

// submit sometimes adds a burst first, so that nodes claim tasks ahead and steal them from each other.
func (l *load) submit(ctx context.Context, id string) (string, error) {
	if rand.N(20) == 0 {
		if _, err := l.durable.SubmitAll(ctx, copies(100, id)); err != nil {
			return "", err
		}
	}
	task, err := l.durable.Submit(ctx, id)
	return string(task), err
}

// reserve passes one task through a queue that only this process uses.
func (l *load) reserve(ctx context.Context, id string) (string, error) {
	q, err := wq.Open[string](l.n, l.id, wq.Config{})
	if err != nil {
		return "", err
	}
	submitted, err := q.Submit(ctx, id)
	if err != nil {
		return "", err
	}
	task, err := reserveTask(ctx, q)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		stats, statsErr := q.Stats(ctx)
		return "", fmt.Errorf("task %s, in a queue with %+v: %w", submitted, stats, errors.Join(err, statsErr))
	}
	if task.ID != submitted {
		return "", fmt.Errorf("submitted task %s but reserved %s", submitted, task.ID)
	}
	return "", task.Ack(ctx)
}

// reserveTask waits for a task. Builds below level 4 can stop asking for tasks after an outdated read
// of their claims, until their workers change. They therefore start a new Reserve after 10 s.
func reserveTask(ctx context.Context, q *wq.Queue[string]) (*wq.Reservation[string], error) {
	if newestVersion >= 4 {
		return q.Reserve(ctx, patience)
	}
	for {
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		task, err := q.Reserve(limited, patience)
		cancel()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return task, err
		}
		time.Sleep(time.Second) // the node withdraws its request while it has no worker
	}
}

// submitVolatile submits more tasks than the node's one worker runs at once, and waits for them.
func (l *load) submitVolatile(ctx context.Context, id string) (string, error) {
	tasks, err := l.volatile.SubmitAll(ctx, copies(10, id))
	for i := 0; i < len(tasks) && err == nil; i++ {
		err = awaitEcho(ctx, l.volatile, tasks[i], id)
	}
	return "", err
}

func copies(n int, payload string) iter.Seq2[string, []wq.TaskOption] {
	return func(yield func(string, []wq.TaskOption) bool) {
		for n > 0 && yield(payload, nil) {
			n--
		}
	}
}

func awaitEcho(ctx context.Context, q *wq.Queue[string], task wq.TaskID, payload string) error {
	var echo string
	result, err := q.Wait(ctx, task)
	if err == nil {
		err = result.Into(&echo)
	}
	if err != nil || echo != payload {
		return fmt.Errorf("task %s: got the result %q and the error %v, want %q", task, echo, err, payload)
	}
	return nil
}

// audit looks in this node's replica for the acknowledged writes of all nodes, and waits for the
// tasks that this node has submitted. The load must have stopped on every node.
func (l *load) audit(ctx context.Context, restored bool) {
	store := l.n.KV("load/")
	local := kv.AtLeast(must(store.Put(ctx, "audit", nil)))
	eventually("the replica to catch up", func() bool { return errorOf(store.Get(ctx, "audit", local)) == nil })

	keys, last := map[string]kv.Entry{}, 0
	for _, e := range collect(store.Scan(ctx, "", local)) {
		keys[e.Key] = e
		if strings.HasPrefix(e.Key, "token") {
			token := must(strconv.Atoi(string(e.Value)))
			expect(token > last, "token %d came after %d", token, last)
			last = token
		}
	}

	payloads, own := map[wq.TaskID]string{}, map[string][]string{}
	sums, total, attempts := map[string]bool{}, must(l.n.Counter("rounds").Get(ctx)), int64(0)
	for line := range strings.Lines(string(must(os.ReadFile(l.journal.Name())))) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), " ")
		if !strings.HasSuffix(line, "\n") || len(fields) != 3 {
			continue // a kill has cut it short
		}

		switch kind, id, result := fields[0], fields[1], fields[2]; kind {
		case "put":
			expectEqual("value of an acknowledged put", string(keys[id].Value), id)
			expect(restored || fmt.Sprint(keys[id].Rev) == result, "key %s has revision %d, but was put at %s", id, keys[id].Rev, result)
		case "attempt":
			attempts++
		case "add":
			expect(!sums[result], "two increments returned %s", result)
			expect(must(strconv.ParseInt(result, 10, 64)) <= total, "the counter went back from %s to %d", result, total)
			sums[result] = true
		case "lock":
			expect(keys[result].Rev != 0, "the acknowledged key %s is lost", result)
		case "task":
			if strings.HasPrefix(id, l.n.Name()+"-") {
				expect(payloads[wq.TaskID(result)] == "", "two submits returned task %s", result)
				payloads[wq.TaskID(result)] = id
			}
		default:
			if strings.HasPrefix(id, l.n.Name()+"-") && result != "" {
				own[kind] = append(own[kind], result)
			}
		}
	}
	for kind, audit := range l.audits {
		audit(ctx, own[kind])
	}

	// On a slow host there are more tasks and each read takes longer. Reading them one at a time
	// would exceed the audit's deadline.
	for tasks := range slices.Chunk(slices.Sorted(maps.Keys(payloads)), 128) {
		concurrently(tasks, func(task wq.TaskID) { check(awaitEcho(ctx, l.durable, task, payloads[task])) })
	}

	expect(len(sums) > 0 && total <= attempts, "the counter is %d after %d increments, of which %d were acknowledged", total, attempts, len(sums))
	eventually("all tasks to finish", func() bool {
		s := must(l.durable.Stats(ctx))
		return s.Ready+s.Running+s.Retry+s.Failed == 0
	})
}

// recordHashes appends "INDEX HASH NODE BUILD" to a file whenever it finds that the replica has advanced.
func recordHashes(n *node.Node, file *os.File, build string) {
	var last uint64
	for range time.Tick(10 * time.Millisecond) {
		s, err := n.Status(context.Background())
		if err != nil {
			return // the node has stopped
		}
		exitOnError(s.Err)
		if s.Applied != last {
			exitOnError(errorOf(fmt.Fprintln(file, s.Applied, s.Hash, n.Name(), build)))
			last = s.Applied
		}
	}
}
