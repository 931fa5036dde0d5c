package machine

import (
	"fmt"
	"path"
	"runtime"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// PanicError reports a panic in the state machine, which is always a bug in clatter. It contains no
// names or values of users, so it can be logged and sent with a bug report.
type PanicError struct {
	Index     uint64 // of the log entry that was being applied; 0 if none was
	Operation string // such as "submit" or "snapshot decoding"
	Cause     string
	Stack     string // one function, file and line on each line, the innermost first
}

// Error names the entry, the operation and the cause, but not the stack.
func (e *PanicError) Error() string {
	where := e.Operation
	if e.Index != 0 {
		where = fmt.Sprintf("log entry %d (%s)", e.Index, e.Operation)
	}
	return fmt.Sprintf("a bug in clatter made the state machine panic in %s: %s", where, e.Cause)
}

// Contain turns a panic into a [*PanicError] in *err. It must be deferred directly.
func Contain(operation string, err *error) {
	if p := recover(); p != nil {
		*err = NewPanicError(operation, p)
	}
}

// NewPanicError describes what recover has returned. It must be called by the deferred function,
// while the stack is still that of the panic.
func NewPanicError(operation string, recovered any) *PanicError {
	cause := fmt.Sprintf("a panic with a value of type %T", recovered) // the value may quote a user's data
	if err, ok := recovered.(runtime.Error); ok {
		cause = err.Error()
	}
	return &PanicError{Operation: operation, Cause: cause, Stack: panicStack()}
}

// panicStack differs from debug.Stack in that it leaves out the arguments.
func panicStack() string {
	var (
		callers [48]uintptr
		lines   []string
	)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if f.Function == "runtime.gopanic" {
			lines = nil // the frames so far are those of the deferred call
		} else if !strings.HasPrefix(f.Function, "runtime.") {
			lines = append(lines, fmt.Sprintf("%s %s:%d", path.Base(f.Function), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(lines, "\n")
}

// halt records a panic in an entry, and returns it as an error.
func (m *Machine) halt(index uint64, operation string, recovered any) error {
	m.halted = NewPanicError(operation, recovered)
	m.halted.Index = index
	return m.halted
}

// operationOf names an encoded command. nil stands for the work that an entry does besides its commands.
func operationOf(raw []byte) string {
	if raw == nil {
		return "timers and cleanup"
	}
	op, _ := command.OpOf(raw)
	return op.Name()
}

// Err returns the [*PanicError] of an entry that was applied only in part, or nil. Such a state must
// not be queried, encoded or frozen, and views of it must be abandoned.
func (m *Machine) Err() error {
	if m.halted == nil {
		return nil
	}
	return m.halted
}

// AcceptPartialEntry clears [Machine.Err], and keeps whatever the entry changed before it panicked.
// It is for Byzantine mode, where no client may be able to stop the replicas.
func (m *Machine) AcceptPartialEntry() { m.halted = nil }

// TryQuery is [Machine.Query], but returns a [*PanicError] if the query panics or [Machine.Err] is set.
// A query changes nothing, so the machine can still be used after its panic.
func (m *Machine) TryQuery(q *command.Query) (_ command.Result, err error) {
	if m.halted != nil {
		return command.Result{}, m.halted
	}
	defer func() {
		if p := recover(); p != nil {
			err = NewPanicError(fmt.Sprint("a query of kind ", q.Kind), p)
		}
	}()
	if Fault != nil {
		Fault([]byte(q.Name))
	}
	return m.Query(q), nil
}

// Fault is nil except in tests, which simulate a bug with it. It is called with each command that has
// been carried out, and with the name of each query.
var Fault func(data []byte)
