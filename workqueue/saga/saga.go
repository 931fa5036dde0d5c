package saga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/audit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/workqueue"
)

// Config holds the settings of a saga. The zero value has the defaults.
type Config struct {
	// Retain is how long a finished run is kept, and so how long Start recognizes its ID. The default is 1 h,
	// and the minimum 1 s.
	Retain time.Duration
	// StuckAfter is how long workers may refuse a run, because they lack one of its steps or Undo functions
	// or cannot decode its state, before it is [Stuck]. It should exceed the longest rolling deploy. The
	// default is 1 h, and the minimum 1 min.
	StuckAfter time.Duration
	// Lease is how long the runs of a lost node wait before other nodes take them. It is the Lease of
	// a [workqueue.Config], with the same default (10 s) and minimum.
	Lease time.Duration
}

const (
	defaultRetain     = time.Hour
	defaultStuckAfter = time.Hour
)

// Saga is a node's handle on a saga. Its methods may be called from any goroutine.
type Saga[T any] struct {
	cfg   Config
	names []string
	final int
	undos uint64 // bit i: step i has an Undo
	steps map[string]Step[T]
	store *store
	queue *workqueue.Queue[ticket]
	ends  endWatcher
}

// Run is a run as it was last committed.
type Run[T any] struct {
	ID string
	// Step is the step whose Do or Undo is due. For an undone run it is the step at which the run
	// turned back, and for a done run it is empty.
	Step string
	// Err says why the run turned back, is stuck or is waiting. It holds the exact text of a step's
	// error, so escape it for display.
	Err    string
	Status Status
	State  T
}

// Open returns a handle on the saga of that name; it sends nothing. Names of sagas and steps are 1 to
// [MaxName] bytes of UTF-8 without control characters. Errors: [consensus.ErrClosed], and
// [*InvalidError], also for a T that cannot be encoded (see [workqueue.Open]).
func Open[T any](h Host, name string, cfg Config, steps ...Step[T]) (*Saga[T], error) {
	s, err := open(h, name, cfg, steps)
	if err != nil {
		return nil, fmt.Errorf("open saga %s: %w", display.Quote(name), err)
	}
	return s, nil
}

func open[T any](h Host, name string, cfg Config, steps []Step[T]) (*Saga[T], error) {
	st, err := newStore(h, name)
	if err := cmp.Or(err, checkSteps(steps)); err != nil {
		return nil, err
	}
	if err := cmp.Or(checkDuration("Retain", cfg.Retain, time.Second), checkDuration("StuckAfter", cfg.StuckAfter, time.Minute)); err != nil {
		return nil, err
	}
	if err := wire.Travels(reflect.TypeFor[T]()); err != nil {
		return nil, invalid("the state's type", "cannot be encoded: %v", err)
	}
	cfg.Retain, cfg.StuckAfter = cmp.Or(cfg.Retain, defaultRetain), cmp.Or(cfg.StuckAfter, defaultStuckAfter)
	s := &Saga[T]{cfg: cfg, final: len(steps), steps: make(map[string]Step[T], len(steps)), store: st}
	s.ends.store = st
	for i, step := range steps {
		step.Attempts, step.Timeout = cmp.Or(step.Attempts, defaultAttempts), cmp.Or(step.Timeout, defaultTimeout)
		s.names, s.steps[step.Name] = append(s.names, step.Name), step
		if step.Undo != nil {
			s.undos |= 1 << i
		}
		if step.Final {
			s.final = min(s.final, i)
		}
	}
	s.queue, err = st.queue(cfg.Lease)
	return s, err
}

// Get returns a run as it stands. The error is [ErrNotFound] if there is none.
func (s *Saga[T]) Get(ctx context.Context, id string) (Run[T], error) {
	r, _, err := s.store.find(ctx, id)
	return s.result("get", id, r, err)
}

// Wait returns a run once it is [Done], [Undone] or [Stuck]. None of these is an error: see
// [Run].Status. Errors: [ErrNotFound], [consensus.ErrClosed], and the cause of ctx. After a deadline it
// takes up to 250 ms more to add what the run is waiting for, such as a saga without workers.
func (s *Saga[T]) Wait(ctx context.Context, id string) (Run[T], error) {
	r, err := s.ends.wait(ctx, id)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && errors.Is(err, context.Cause(ctx)) {
		err = s.store.explainDelay(ctx, id, err)
	}
	return s.result("wait for", id, r, err)
}

// List yields the unfinished runs, stuck ones included, in the order of their IDs. It reads them a
// page at a time. A run that cannot be decoded is yielded with its ID and an error, and the list goes
// on; any other error is the last pair.
func (s *Saga[T]) List(ctx context.Context) iter.Seq2[Run[T], error] {
	return func(yield func(Run[T], error) bool) {
		err := s.store.eachOpen(ctx, func(e kv.Entry) bool {
			r, err := decodeRecord(e.Key, e.Value, e.Rev)
			return yield(s.result("list", e.Key, r, err))
		})
		if err != nil {
			yield(Run[T]{}, fmt.Errorf("list the runs of saga %s: %w", display.Quote(s.store.name), err))
		}
	}
}

func (s *Saga[T]) result(op, id string, r *record, err error) (Run[T], error) {
	run := Run[T]{ID: id}
	if err == nil {
		run.Step, run.Err, run.Status = r.step(), r.errText(), r.status()
		run.State, err = decodeState[T](r.State)
	}
	return run, runError(op, s.store.name, id, err)
}

// Abort turns a run back, and returns when that decision is durable. A call in progress is not
// interrupted: its changes to the state are dropped, and its step is the first to be undone. Abort
// does nothing to a run that has turned back already, so it can be repeated after any error.
//
// Errors: [ErrTooLate], [ErrNotFound], and those of [kv.KV.Txn].
func (s *Saga[T]) Abort(ctx context.Context, id, reason string) error {
	return s.store.audited(ctx, audit.AbortSaga, id, s.store.abort(ctx, id, reason))
}

// Redrive lets a [Stuck] run continue in the direction it had, with all attempts of the call at which
// it stopped. Errors: [ErrNotStuck], [ErrNotFound], and those of [kv.KV.Txn].
func (s *Saga[T]) Redrive(ctx context.Context, id string) error {
	return s.store.audited(ctx, audit.RedriveSaga, id, s.store.redrive(ctx, id))
}
