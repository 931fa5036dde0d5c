package steal

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
)

const (
	// maxTransfer limits a call to a peer that keeps answering others. The transport allows no longer for a message.
	maxTransfer = 30 * time.Second
	probeEvery  = RequestTimeout / 8

	// slowMemory is how long the link to a victim counts as slow after a slow call.
	slowMemory = time.Minute
)

// Call is [Transfer] once the link to the victim has proved slow. Until then it gives up after RequestTimeout, so that
// a single call that hangs keeps no tasks from other thieves for long.
func (o *Victim) Call(method string, req peermsg.Message) ([]byte, error) {
	e, began := o.thief.engine, time.Now()
	defer func() {
		if time.Since(began) >= RequestTimeout {
			o.slowAt.Store(new(time.Now()))
		}
	}()
	if at := o.slowAt.Load(); at != nil && began.Sub(*at) < slowMemory {
		return Transfer(e.Ctx, e, 0, o.Name, method, req)
	}
	ctx, cancel := e.RequestContext(e.Ctx, RequestTimeout)
	defer cancel()
	return e.Peers.Call(ctx, o.Name, method, peermsg.Encode(req))
}

// Transfer makes a call that carries payloads or results, which may take long on a slow link. It fails once the peer
// has been silent for RequestTimeout, so a dead peer costs no more than in any other call. hold is how long the
// peer may wait before it answers.
func Transfer(ctx context.Context, e *executor.Env, hold time.Duration, to, method string, req peermsg.Message) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(hold+probeEvery, func() {
		e.Go(func() { whileAnswering(ctx, e, to, method, func() { cancel(context.DeadlineExceeded) }) })
	}).Stop()
	return e.Peers.Call(ctx, to, method, peermsg.Encode(req))
}

// whileAnswering probes a peer until ctx ends, and calls giveUp after a silence or after maxTransfer. The probe
// cancels no tasks, which every release answers without an effect.
func whileAnswering(ctx context.Context, e *executor.Env, peer, method string, giveUp func()) {
	silence := time.AfterFunc(e.Stretch(RequestTimeout)-probeEvery, giveUp)
	defer silence.Stop()
	defer time.AfterFunc(maxTransfer, giveUp).Stop()
	for ctx.Err() == nil {
		if method == peermsg.MethodSteal && e.IsDraining() { // Leave waits for the call, and would only hand its tasks back
			<-ctx.Done()
			return
		}
		if _, err := e.Peers.Call(ctx, peer, peermsg.MethodCancel, peermsg.Encode(&peermsg.Cancel{})); err == nil {
			silence.Reset(e.Stretch(RequestTimeout))
		}
		wait.Sleep(ctx, probeEvery)
	}
}
