package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

// finishedHeader marks an error of ReserveTask that is not about its finish, which has taken effect.
const finishedHeader = "Clatter-Finished"

var errOnlyFinished = errors.New("the task is finished, but the next one was not reserved")

// reserveTask reserves a task. If the request has a finish, both proceed at once so that they can share a commit,
// but the caller gets a task only if the finish succeeds.
func (h *Handler) reserveTask(ctx context.Context, c *caller, req *pb.ReserveTaskRequest) (*pb.ReserveTaskResponse, error) {
	if req.Finish == nil {
		return h.reserveNext(ctx, c, req, func() error { return nil })
	}

	settle, err := h.beginFinish(c, req.Finish)
	if err != nil {
		return nil, err
	}
	req.Finish = nil // it has its own check for repeats, and the wait must not keep its result in memory

	// With an ended context, settle only queues the outcome. That must precede the request for a task.
	ended, cancel := context.WithCancel(callctx.WithReservesNext(ctx))
	cancel()
	if err := settle(ended); err != nil && !errors.Is(err, consensus.ErrUnknown) {
		return nil, err
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	finished := awaitFinish(ctx, settle, func(err error) {
		c.releaseRequest() // the rest of a valid request is small
		if err != nil {
			stopWaiting()
		}
	})
	res, err := h.reserveNext(waiting, c, req, finished)
	if err := finished(); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errOnlyFinished, err)
	}
	res.Finished = true
	return res, nil
}

// awaitFinish waits in the background for as long as FinishTask would, and then calls settled with its error.
// The function that it returns waits for the outcome, and must be called.
func awaitFinish(ctx context.Context, settle func(context.Context) error, settled func(error)) func() error {
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		if _, limited := ctx.Deadline(); !limited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, callTimeout)
			defer cancel()
		}
		err = continuing(ctx, settle(ctx))
		settled(err)
	}()

	return func() error {
		<-done
		return err
	}
}
