package matrix

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/workqueue"
)

// The errors that conditions allow.
var (
	refusals   = []error{consensus.ErrOverloaded, workqueue.ErrFull}
	timeouts   = []error{context.DeadlineExceeded, consensus.ErrNoQuorum, consensus.ErrUnknown}
	lostLeases = []error{consensus.ErrSessionExpired, lock.ErrLost, lock.ErrStaleToken}
)

// errNotYet is the result of a step that neither failed nor made progress.
var errNotYet = errors.New("no progress yet")

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// want returns an errNotYet with the given text unless ok.
func want(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%w: %s", errNotYet, fmt.Sprintf(format, args...))
}

// errOf drops the result of a call.
func errOf[T any](_ T, err error) error { return err }

// except returns nil if err is one of the expected errors.
func except(err error, expected ...error) error {
	if isAny(err, expected) {
		return nil
	}
	return err
}

// noEffect reports whether err says that the call changed nothing.
func noEffect(err error) bool {
	return !errors.Is(err, consensus.ErrUnknown) && (isAny(err, refusals) || errors.Is(err, consensus.ErrNoQuorum))
}
