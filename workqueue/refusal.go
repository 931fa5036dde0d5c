package workqueue

import (
	"errors"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// A result or checkpoint that is refused would be refused in every attempt, so a handler that returns the refusal
// ends its task as dead. The task cannot count as done, because the handler may have returned before its work.

// refusalError is the refusal of a result or a checkpoint. It has the effect of [Dead].
type refusalError struct {
	dead error
	job  *executor.Job // whose value it is
}

func (e *refusalError) Error() string { return e.dead.Error() }
func (e *refusalError) Unwrap() error { return e.dead }

// incurable marks the refusal of a value of this attempt.
func (t *taskState) incurable(err error) error { return &refusalError{dead: Dead(err), job: t.job} }

// typeError says that no value of a type can be encoded, so it concerns every task of a batch.
type typeError struct{ error }

func (e typeError) Unwrap() error { return e.error }

// dropResult stores the reason in place of a result, and returns the error of SetResult. The caller has locked t.
func (t *taskState) dropResult(reason error) error {
	t.result, t.dropped = nil, reason
	if v := t.clusterVersion(); v == 0 || v >= version.ValueNotes { // an older node would take the reason for a result
		t.result = wire.DroppedResult(reason.Error())
	}
	return t.incurable(reason)
}

// shares returns what the error of a batch handler means for each task that has no outcome of its own. The refusal
// of a single value kills only the task that it belongs to, and the others are retried. A refused type would stop
// each of them again.
func (c *batchCall) shares(err error) (share func(*member) error) {
	share = func(*member) error { return err }
	if err == nil {
		return share
	}
	defer func() { _ = recover() }() // the error's methods are the user's

	_, ofType := errors.AsType[typeError](err)
	refusal, refused := errors.AsType[*refusalError](err)
	if !refused || ofType || len(c.members) == 1 || hasOwnOutcome(err, refusal) {
		return share
	}
	retried := errors.New(err.Error()) // without the effect of Dead
	return func(m *member) error {
		if m.job == refusal.job {
			return err
		}
		return retried
	}
}

// hasOwnOutcome reports whether the handler has chosen an outcome that goes before that of the refusal in err.
func hasOwnOutcome(err error, refusal *refusalError) bool {
	first, _ := errors.AsType[*executor.OutcomeError](err)
	own, _ := errors.AsType[*executor.OutcomeError](refusal)
	return first != own
}
