package workqueue

import (
	"errors"
	"slices"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// An error that no retry can cure repeats no work. A refused result comes after the work, so its task is done
// without it. Any other refused value or option stops a handler halfway, so its task is dead.

// refusalError is an invalid payload, checkpoint, option or other argument. It has the effect of [Dead].
type refusalError struct {
	dead error
	job  *executor.Job // whose value it is; nil if that is unknown
}

func (e *refusalError) Error() string { return e.dead.Error() }
func (e *refusalError) Unwrap() error { return e.dead }

// incurable marks an [*InvalidError], which every attempt of a handler would get again. It leaves other errors alone.
func incurable(err error) error {
	if _, invalid := errors.AsType[*InvalidError](err); !invalid {
		return err
	}
	return &refusalError{dead: Dead(err)}
}

// incurable is the function of that name for a value of this attempt.
func (t *taskState) incurable(err error) error { return &refusalError{dead: Dead(err), job: t.job} }

// resultError is the error of SetResult.
type resultError struct {
	cause error
	job   *executor.Job
}

func (e *resultError) Error() string { return e.cause.Error() }
func (e *resultError) Unwrap() error { return e.cause }

// typeError says that no value of a type can be encoded, so it concerns every task of a batch.
type typeError struct{ error }

func (e typeError) Unwrap() error { return e.error }

// dropResult stores the reason in place of a result, and returns the error of SetResult. The caller has locked t.
func (t *taskState) dropResult(reason error) error {
	t.result, t.dropped = nil, reason
	if v := t.clusterVersion(); v == 0 || v >= version.ValueNotes { // an older node would take the reason for a result
		t.result = wire.DroppedResult(reason.Error())
	}
	return &resultError{cause: reason, job: t.job}
}

// failure returns a handler's error, or nil if that only reports a refused result of this attempt.
func (t *taskState) failure(err error) error {
	if err != nil && onlyResults(err, func(j *executor.Job) bool { return j == t.job }) {
		return nil
	}
	return err
}

// onlyResults reports whether err consists of nothing but errors of SetResult for the chosen jobs, however they
// are wrapped or joined. An outcome that the handler has put around one, such as Dead, counts as another error.
func onlyResults(err error, chosen func(*executor.Job) bool) (only bool) {
	defer func() { _ = recover() }() // the error's methods are the user's

	switch e := err.(type) { //nolint:errorlint // this walks the tree itself, because every branch must match
	case *resultError:
		return chosen(e.job)
	case *executor.OutcomeError:
		return false
	case interface{ Unwrap() error }:
		return onlyResults(e.Unwrap(), chosen)
	case interface{ Unwrap() []error }:
		all := e.Unwrap()
		return len(all) > 0 && !slices.ContainsFunc(all, func(err error) bool { return !onlyResults(err, chosen) })
	}
	return false
}

// shares returns what the error of a batch handler means for each task that has no outcome of its own. The handler
// may not have reached that task, so it is done only if it has a result. The refusal of a single value kills only
// the task that it belongs to, and the others are retried. A refused type would stop each of them again.
func (c *batchCall) shares(err error) (share func(*member) error) {
	share = func(*member) error { return err }
	if err == nil {
		return share
	}
	defer func() { _ = recover() }() // the error's methods are the user's

	jobs := make(map[*executor.Job]bool, len(c.members))
	for _, m := range c.members {
		jobs[m.job] = true
	}
	_, ofType := errors.AsType[typeError](err)

	if onlyResults(err, func(j *executor.Job) bool { return jobs[j] }) {
		return func(m *member) error {
			switch said := m.said(); {
			case said.result != nil || said.dropped != nil:
				return nil
			case ofType:
				return Dead(err)
			}
			return err
		}
	}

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
