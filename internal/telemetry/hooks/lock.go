package hooks

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

// Lock is a lock or election with its observers. Nothing observes the zero Lock.
type Lock struct {
	set    *Set
	series *recorder.Lock
	name   string
	began  time.Time // of Wait
	waited time.Duration
	ends   []func(uint64, error)
}

// Lock looks up a lock or election. It calls the user's class function.
func (s *Set) Lock(kind observe.Kind, name string) Lock {
	if s.cfg.Recorder == nil {
		return Lock{}
	}
	return Lock{set: s, series: s.cfg.Recorder.Lock(recorder.Kind(kind), name), name: name}
}

// Hooked reports whether the user's functions are called, which may take any time.
func (l *Lock) Hooked() bool { return l.set != nil && l.set.locks }

func (l *Lock) describe(token uint64) observe.Lock {
	return observe.Lock{Kind: observe.Kind(l.series.Kind), Name: l.name, Token: token, Class: l.series.Class, Node: l.set.cfg.Node}
}

// Wait begins an acquisition, and returns the context for its calls.
func (l *Lock) Wait(ctx context.Context) context.Context {
	if l.set == nil {
		return ctx
	}
	for i := range l.set.cfg.Hooks {
		if hook := l.set.cfg.Hooks[i].Wait; hook != nil {
			l.set.guard("Wait", func() {
				values, done := hook(ctx, l.describe(0))
				ctx = WithValues(ctx, values)
				if done != nil {
					l.ends = append(l.ends, done)
				}
			})
		}
	}
	l.began = time.Now()
	return ctx
}

// Waited ends the acquisition.
func (l *Lock) Waited(token uint64, err error) {
	if l.set == nil {
		return
	}
	l.waited = time.Since(l.began)
	for _, end := range slices.Backward(l.ends) {
		l.set.guard("Wait", func() { end(token, err) })
	}
}

// Series returns the lock's metrics, or nil.
func (l *Lock) Series() *recorder.Lock { return l.series }

// Failed counts an acquisition that failed.
func (l *Lock) Failed(why recorder.Reason) { l.series.Failed(why) }

// Hold is the observers' part of a hold. It is a field of the hold, and must not be copied.
type Hold struct {
	metric recorder.Hold
	hooked *hookedHold // nil without hooks for locks
}

type hookedHold struct {
	set    *Set
	values context.Context
	ends   []func(error)
	cancel context.CancelCauseFunc
}

// Hold begins h. No method of h may be called before it returns.
func (l *Lock) Hold(ctx context.Context, h *Hold, token uint64) {
	l.series.Granted(&h.metric, l.waited)
	if !l.Hooked() {
		return
	}
	k := &hookedHold{set: l.set, values: ctx}
	for i := range l.set.cfg.Hooks {
		if hook := l.set.cfg.Hooks[i].Hold; hook != nil {
			l.set.guard("Hold", func() {
				values, done := hook(k.values, l.describe(token))
				k.values = WithValues(k.values, values)
				if done != nil {
					k.ends = append(k.ends, done)
				}
			})
		}
	}
	h.hooked = k
}

// Values returns the context whose values the hooks supply, or nil.
func (h *Hold) Values() context.Context {
	if h.hooked == nil {
		return nil
	}
	return h.hooked.values
}

// CancelFirst has End call cancel before any hook, for a context that otherwise learns of the end
// asynchronously. It must not be called concurrently with End.
func (h *Hold) CancelFirst(cancel context.CancelCauseFunc) {
	if h.hooked != nil {
		h.hooked.cancel = cancel
	}
}

// End ends the hold, and is called once. lost says that its lease was lost. With background it does
// not block: the hooks are called on another goroutine.
func (h *Hold) End(cause error, lost, background bool) {
	h.metric.End(lost)
	k := h.hooked
	if k == nil || len(k.ends) == 0 {
		return
	}
	if k.cancel != nil {
		k.cancel(cause)
	}
	if background {
		k.set.Background(func() { k.set.finish("Hold", k.ends, cause) })
		return
	}
	k.set.finish("Hold", k.ends, cause)
}
