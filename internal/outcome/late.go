package outcome

import (
	"context"
	"errors"
	"sync"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// Late belongs to a command that is still in flight although its caller has left. Through it, a link tells
// the layers above when that command has stopped using capacity. The nil Late tells nobody.
type Late func(answered bool)

// ExpectLate returns the Late of the command that was given up with err, or nil unless err is an
// [*consensus.UnknownError]. The link must end it.
func ExpectLate(err error) Late {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok {
		return nil
	}

	var end sync.Once
	var wasAnswered bool
	ended := make(chan struct{})
	hidden.Of(u).Late = func(ctx context.Context) bool {
		select {
		case <-ended:
			return wasAnswered
		case <-ctx.Done():
			return false
		}
	}
	return func(answered bool) {
		end.Do(func() {
			wasAnswered = answered
			close(ended)
		})
	}
}

// End says that the command was answered, or else that it was refused or lost with its link. Only the first call counts.
func (l Late) End(answered bool) {
	if l != nil {
		l(answered)
	}
}

// AwaitLate waits until the command that was given up with err has left its link, and reports whether it
// was answered. It returns false at once if the command is not in flight.
func AwaitLate(ctx context.Context, err error) (answered bool) {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok || hidden.Of(u).Late == nil {
		return false
	}
	return hidden.Of(u).Late(ctx)
}
