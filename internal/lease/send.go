package lease

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	pause "github.com/clatter-go/clatter/internal/wait"
)

// A command that is refused again and again pauses between its attempts, because the answers that fill
// the window may be those of commands that are stuck on a slow link.
const (
	firstCrowdedPause = time.Millisecond
	lastCrowdedPause  = 50 * time.Millisecond
)

// outgoing is one command on its way to the cluster, under one sequence.
type outgoing struct {
	session   *Session
	request   *command.Acquire // if it is one, whose wait begins when it has a sequence
	signature                  // zero until it is sent, except for a reserved sequence; stays zero in a shared command
}

// Sign implements [flow.Signer].
func (o *outgoing) Sign() (seq, floor uint64, done []uint64) {
	s := o.session
	s.mu.Lock()
	defer s.mu.Unlock()

	if o.seq == 0 {
		o.seq = s.books.next()
	}
	o.signature = s.books.sign(o.seq)

	// Before the command is sent, because the grant may come before its answer.
	if o.request != nil {
		s.waits[o.seq] = &wait{space: o.request.Space, name: o.request.Name}
	}
	return o.seq, o.floor, o.done
}

// Answered implements [flow.Signer].
func (o *outgoing) Answered(res command.Result) {
	if o.seq != 0 {
		o.session.record(func(b *books) { b.answered(&o.signature, &res) })
	}
}

// Share implements [flow.Signer].
func (o *outgoing) Share() flow.SharedSigner { return &outgoing{session: o.session} }

// Unanswered implements [flow.SharedSigner].
func (o *outgoing) Unanswered(mayRetry bool) {
	o.session.record(func(b *books) {
		if mayRetry {
			b.mayRetry(&o.signature)
		} else {
			b.unanswered(&o.signature)
		}
	})
}

// Acquire is Do for a request for a lock. Unless seq is 0, because the request was never sent, it has
// begun a wait that ends with Hold or GiveUp.
func (s *Session) Acquire(ctx context.Context, request *command.Acquire) (seq uint64, res command.Result, err error) {
	return s.submit(ctx, command.Cmd{Op: command.OpAcquire, Body: command.Encode(request)}, request, false)
}

// submit sends a command, and repeats it under a new sequence for as long as the session's window in the
// cluster has no room for its answer. It returns the last sequence, or 0 if the command has none.
func (s *Session) submit(ctx context.Context, cmd command.Cmd, request *command.Acquire, due bool) (uint64, command.Result, error) {
	backoff := pause.Backoff{First: firstCrowdedPause, Max: lastCrowdedPause}
	for repeated := false; ; repeated = true {
		o := &outgoing{session: s, request: request}
		res, err := s.send(ctx, cmd, o, due)
		if err != nil || !flow.Crowded(&res) {
			return o.seq, res, err
		}

		cmd = cmd.Detached() // a link may still be writing a copy of the refused command
		if request != nil {
			s.GiveUp(o.seq)
		}
		if repeated && !backoff.Sleep(ctx) {
			return 0, command.Result{}, s.keeper.Unserved(ctx)
		}
	}
}

// send sends a command and enters in the books what became of it. Once the session is left to
// the next process only what is due goes out.
func (s *Session) send(ctx context.Context, cmd command.Cmd, o *outgoing, due bool) (command.Result, error) {
	// What whoever is told of the end would give back now is the next process's.
	if !due && s.leaving() {
		return command.Result{Code: command.NoSession}, fmt.Errorf("session %s: %w: %w", s.ID(), consensus.ErrSessionExpired, errSuspended)
	}

	cmd.Session, cmd.Headroom = s.id, callctx.Headroom(ctx)
	var res command.Result
	var err error
	if o.seq == 0 {
		res, err = s.keeper.Do(ctx, cmd, o)
	} else {
		cmd.Seq, cmd.Floor, cmd.Done = o.Sign()
		res, err = s.keeper.Do(ctx, cmd, nil)
	}
	return s.conclude(ctx, cmd.Op, o, res, err)
}

// conclude records the outcome of a command.
func (s *Session) conclude(ctx context.Context, op command.Op, o *outgoing, res command.Result, err error) (command.Result, error) {
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		if !op.Locks() { // only a release keeps this write from being applied under the next hold (protocol 38)
			s.keeper.recallLocks()
		}

		// The answer stays in the cluster for as long as the sequence is not settled.
		o.Unanswered(true)
		outcome.OnSettled(u, func() {
			s.record(func(b *books) {
				if !b.isSettled(o.seq) {
					b.settle(o.seq)
					b.received += worthAcknowledging // its size is not known here
				}
			})
		})

		// What is in the error of a context that has ended may be of another session.
		if ctx.Err() == nil && errors.Is(err, consensus.ErrSessionExpired) {
			s.end(s.expiry())
		}
		return res, err
	}

	switch {
	case err == nil:
		o.Answered(res)
	case o.seq != 0:
		o.Unanswered(false)
	}

	// Another N is a session that the command names. Its end is not that of this one.
	if err == nil && res.Code == command.NoSession && (res.N == 0 || res.N == uint64(s.id)) {
		s.end(s.expiry())
		return res, fmt.Errorf("session %s: %w", s.ID(), consensus.ErrSessionExpired)
	}
	return res, err
}
