package outcome

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// Late belongs to a command that is still in flight although its caller has left. Through it, a link tells
// the layers above when that command has stopped using capacity. The nil Late tells nobody.
type Late chan<- bool

// ExpectLate returns the Late of the command that was given up with err, or nil unless err is an
// [*consensus.UnknownError]. The link must end it.
func ExpectLate(err error) Late {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok {
		return nil
	}
	late := make(chan bool, 1)
	hidden.Of(u).Late = late
	return late
}

// End says that the command was answered, or else that it was refused or lost with its link. It does not block.
func (l Late) End(answered bool) {
	select {
	case l <- answered:
	default:
	}
}

// AwaitLate waits until the command that was given up with err has left its link, and reports whether it
// was answered. It returns false at once if the command is not in flight. Only one caller may wait.
func AwaitLate(ctx context.Context, err error) (answered bool) {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok || hidden.Of(u).Late == nil {
		return false
	}

	select {
	case answered = <-hidden.Of(u).Late:
	case <-ctx.Done():
	}
	return answered
}
