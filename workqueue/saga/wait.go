package saga

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// recheckInterval is how often a waiter reads its run without cause, in case the key was deleted.
const recheckInterval = time.Minute

// endWatcher shares one watch of a saga's endDir among all Wait calls of a handle. The watch runs
// while any call waits.
type endWatcher struct {
	store *store

	mu      sync.Mutex
	waiters map[string][]chan kv.Entry // by run ID
	watch   *endWatch                  // nil: none runs
}

type endWatch struct {
	stop  context.CancelFunc
	ended chan struct{}
}

// wait returns the record of a run once it is finished or stuck.
func (e *endWatcher) wait(ctx context.Context, id string) (*record, error) {
	var suspension executor.Suspension
	defer suspension.End(ctx)
	news := make(chan kv.Entry, 1)
	e.enter(id, news)
	defer e.leave(id, news)

	for {
		// The watch must cover everything after the read, so it starts before it or from its revision.
		watch := e.current()
		r, now, err := e.store.find(ctx, id)
		if err != nil || r.finished() || r.Stuck {
			return r, err
		}
		if watch == nil {
			if watch = e.start(now); watch == nil {
				continue
			}
		}

		suspension.Begin(ctx)
		select {
		case entry := <-news:
			if entry.Rev > r.rev && strings.HasPrefix(entry.Key, finishedDir) {
				return decodeRecord(id, entry.Value, entry.Rev)
			}
		case <-watch.ended:
			wait.Sleep(ctx, storePause/10) // the next read reports why, if that lasts
		case <-time.After(recheckInterval):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// explainGrace limits the reads that explain why a Wait reached its deadline.
const explainGrace = 250 * time.Millisecond

// explainDelay adds to the error of a Wait what the run is waiting for, if the cluster answers in time.
func (s *store) explainDelay(ctx context.Context, id string, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainGrace)
	defer cancel()
	r, _, err := s.read(ctx, openDir, id)
	if err != nil {
		return cause
	}
	q, err := s.stats(ctx)
	idle := err == nil && len(q.Workers) == 0
	if idle && r.Task == "" {
		return fmt.Errorf("no worker has taken the run, and no node calls Handle for a saga of this name: %w", cause)
	}
	where := "the run is " + r.position()
	if idle {
		where += ", and no node calls Handle for this saga"
	} else if text := r.errText(); text != "" {
		where += " (" + display.Text(text) + ")"
	} else if r.awaitsSignal() {
		where += ", and waits for a signal"
	} else if until := r.waitsUntil(); !until.IsZero() {
		where += ", and waits until " + until.Format(time.RFC3339)
	}
	return fmt.Errorf("%s: %w", where, cause)
}

func (e *endWatcher) enter(id string, news chan kv.Entry) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiters == nil {
		e.waiters = map[string][]chan kv.Entry{}
	}
	e.waiters[id] = append(e.waiters[id], news)
}

// leave removes a waiter. The last one ends the watch and waits for it.
func (e *endWatcher) leave(id string, news chan kv.Entry) {
	e.mu.Lock()
	e.waiters[id] = slices.DeleteFunc(e.waiters[id], func(c chan kv.Entry) bool { return c == news })
	if len(e.waiters[id]) == 0 {
		delete(e.waiters, id)
	}
	var idle *endWatch
	if len(e.waiters) == 0 {
		idle, e.watch = e.watch, nil
	}
	e.mu.Unlock()
	if idle != nil {
		idle.stop()
		<-idle.ended
	}
}

func (e *endWatcher) current() *endWatch {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.watch
}

// start begins the watch after a revision. It returns nil if another call has begun one.
func (e *endWatcher) start(from kv.Rev) *endWatch {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.watch != nil {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	w := &endWatch{stop: stop, ended: make(chan struct{})}
	e.watch = w
	go func() {
		defer close(w.ended)
		defer stop()
		for change, err := range e.store.keys.Watch(ctx, endDir, kv.From(from)) {
			if err == nil && change.Kind == kv.Put {
				e.notify(change.Entry)
			}
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.watch == w {
			e.watch = nil
		}
	}()
	return w
}

func (e *endWatcher) notify(entry kv.Entry) {
	id, ok := strings.CutPrefix(entry.Key, finishedDir)
	if !ok {
		id = strings.TrimPrefix(entry.Key, stuckDir)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, news := range e.waiters[id] {
		select {
		case news <- entry:
		default: // the entry that it has makes the waiter return or read again
		}
	}
}
