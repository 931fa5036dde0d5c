package once

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/hold"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/wait"
)

// disconnectGrace is how long a handler may go on after its client has gone. Without a limit, one that hangs
// would keep its key for ever.
const disconnectGrace = time.Minute

// detached is the work on a request, which outlasts a disconnect once the handler has begun. A client that
// times out sends its request again, so a handler that stopped half way would repeat what it has done.
type detached struct {
	ctx  context.Context // has the request's values and deadline
	stop func()          // ends ctx, and must be called

	request *http.Request
	cancel  context.CancelCauseFunc
	decided atomic.Bool // the handler has begun, or never will
}

func detach(r *http.Request) *detached {
	ctx, stopTimer := context.WithoutCancel(r.Context()), func() {}
	if deadline, ok := r.Context().Deadline(); ok {
		ctx, stopTimer = context.WithDeadline(ctx, deadline)
	}
	d := &detached{request: r}
	d.ctx, d.cancel = context.WithCancelCause(ctx)

	followed := make(chan struct{})
	unwatch := context.AfterFunc(r.Context(), func() {
		defer close(followed)
		d.follow()
	})
	d.stop = func() {
		d.cancel(nil)
		stopTimer()
		if !unwatch() {
			<-followed
		}
	}
	return d
}

// begin reports whether the handler may run, which it may not if the request has ended.
func (d *detached) begin() bool {
	return d.request.Context().Err() == nil && !d.decided.Swap(true)
}

// follow ends d.ctx, at once or after the grace, when the request's context has ended.
func (d *detached) follow() {
	request := d.request.Context()
	begun := d.decided.Swap(true)
	if deadline, ok := d.ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return // its own timer ends d.ctx, with the error that a deadline has
	}

	cause := context.Cause(request)
	disconnected := errors.Is(cause, context.Canceled) || d.request.ProtoMajor >= 3
	if begun && disconnected {
		// The request's context has ended already, so it cannot pass on the end of these.
		for _, owner := range slices.Concat(hold.Enclosing(request), callctx.Owners(request)) {
			defer context.AfterFunc(owner, func() { d.cancel(context.Cause(owner)) })()
		}
		wait.Sleep(d.ctx, disconnectGrace)
	}
	d.cancel(cause)
}
