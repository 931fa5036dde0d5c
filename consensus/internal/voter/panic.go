package voter

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// A panic of the state machine has one of two effects. In an entry it leaves a partly changed state, so
// the replica stops, and nothing reads that state any more. In a query or while a view is encoded it
// has changed nothing, so only that operation fails.

// queryPanicInterval is the least time between two log records about queries that panic.
const queryPanicInterval = time.Minute

// ExplainPanic returns nil unless a panic of the state machine has caused err. Otherwise it logs that
// the replica has stopped, and returns an error that says what to do.
func ExplainPanic(log *slog.Logger, err error, hasDir bool) error {
	bug, ok := errors.AsType[*machine.PanicError](err)
	if !ok {
		return nil
	}
	advice := "keep the data directory, and report the bug with the stack from the log"
	switch {
	case !hasDir:
		advice = "report the bug with the stack from the log, and read docs/operate/without-disks.md#when-all-replicas-fail before you restart all nodes"
	case bug.Index != 0:
		advice = "a restart will not help, because it applies that entry again; " + advice +
			"; then start a build that fixes it, or see node.Recover, which saves everything before that entry"
	}
	logPanic(log, "consensus: a bug in clatter has stopped the replica; "+advice, bug)
	return fmt.Errorf("%w; %s", bug, advice)
}

func logPanic(log *slog.Logger, message string, bug *machine.PanicError) {
	attrs := []any{"operation", bug.Operation, "cause", bug.Cause, "stack", bug.Stack}
	if bug.Index != 0 {
		attrs = append([]any{"index", bug.Index}, attrs...)
	}
	log.Error(message, attrs...)
}

// query answers q from the machine. v.mu is held. A query that panics is refused, because its caller
// would otherwise take it to one replica after the other.
func (v *Voter) query(q *command.Query) command.Result {
	result, err := v.machine.TryQuery(q)
	if err == nil {
		return result
	}
	if bug, ok := errors.AsType[*machine.PanicError](err); ok && bug.Index == 0 {
		now, last := time.Now(), v.queryPanicked.Load()
		if (last == nil || now.Sub(*last) >= queryPanicInterval) && v.queryPanicked.CompareAndSwap(last, &now) {
			logPanic(v.cfg.Logger, "consensus: a bug in clatter made a read fail; please report it", bug)
		}
	}
	return command.Result{Code: command.Invalid, Body: []byte(err.Error() + "; report it with the stack from the log of " + v.cfg.Name)}
}

// machineErr is the machine's Err, for a caller that does not hold v.mu.
func (v *Voter) machineErr() error {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.machine.Err()
}
