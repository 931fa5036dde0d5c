package saga

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// failure is a call that has not succeeded.
type failure struct {
	kind  failureKind
	text  string
	delay time.Duration // that the step has asked for, or 0
}

type failureKind uint8

const (
	transient  failureKind = iota // another attempt may succeed
	permanent                     // the step returned Fail or Dead
	unstorable                    // the call succeeded, but its state cannot be stored
	lacksField                    // the call succeeded, but its state would lose a field that this worker lacks
	overloaded                    // the call was refused at a limit, and does not count
	snoozed                       // the step asks to be called again, which does not count either
)

// call makes one attempt of a step and returns the encoded state. The attempt has its own goroutine,
// so that runtime.Goexit fails it as a panic does.
func call[T any](ctx context.Context, step Step[T], c Call, state *T) (encoded []byte, f *failure) {
	fn := step.Do
	if c.Undo {
		fn = step.Undo
	}
	ctx, cancel := context.WithTimeoutCause(ctx, step.Timeout, workqueue.ErrTimeout)
	defer cancel()

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer func() {
			if p := recover(); p != nil {
				f = &failure{kind: transient, text: fmt.Sprintf("panic%s: %v", panicSite(), p)}
			} else if f == nil && encoded == nil {
				f = &failure{kind: transient, text: "the step called runtime.Goexit"}
			}
		}()

		err := fn(ctx, c, state)
		if err != nil {
			f = failureOf(ctx, err)
		} else if encoded, err = encodeState(state); err != nil {
			f = &failure{kind: unstorable, text: err.Error()}
		}
	}()
	<-ended

	if f != nil {
		f.text = clip(f.text, maxText)
	}
	return encoded, f
}

func failureOf(ctx context.Context, err error) *failure {
	f := &failure{kind: transient, text: err.Error()}
	if f.text == "" {
		f.text = fmt.Sprintf("an error of type %T without a message", err)
	}
	if _, ok := errors.AsType[*permanentError](err); ok {
		f.kind = permanent
	} else if told, ok := errors.AsType[*executor.OutcomeError](err); ok && told.End != executor.Discard {
		f.delay = max(told.Delay, time.Nanosecond)
		switch told.End {
		case executor.Snooze:
			f.kind = snoozed
		case executor.Dead:
			f.kind = permanent
		default:
		}
	} else if executor.Overloaded(err) {
		f.kind = overloaded
	} else if errors.Is(context.Cause(ctx), workqueue.ErrTimeout) && !errors.Is(err, workqueue.ErrTimeout) {
		f.text = fmt.Sprintf("%v: %s", workqueue.ErrTimeout, f.text)
	}
	return f
}

// panicSite returns " at file:line" for the panic that its caller has recovered.
func panicSite() string {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, "internal/runtime/") {
			return fmt.Sprintf(" at %s:%d", frame.File, frame.Line)
		}
	}
	return ""
}
