package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
)

// askSuspension is the time between two questions to a leader that refuses this node's calls.
const askSuspension = 250 * time.Millisecond

// Gate implements localstate.Replica.
func (s localState) Gate() localstate.Gate {
	if v := s.e.replica(); v != nil {
		return v.Gate()
	}
	return nil
}

// StepDown implements localstate.Replica.
func (s localState) StepDown() {
	if v := s.e.replica(); v != nil {
		v.StepDown()
	}
}

// Suspension implements localstate.Replica.
func (s localState) Suspension() error { return s.e.suspension() }

// suspension says why the leader serves no calls although it has a quorum. It is nil if this node knows of
// no such reason.
func (e *Engine) suspension() error {
	leader, reason := e.cfg.Name, ""
	if v := e.replica(); v != nil && v.Leader() != nil {
		reason = v.Suspension()
	} else if told := e.suspendedBy.Load(); told != nil && e.driver.Linked() {
		leader, reason = told.leader, told.reason
	}
	if reason == "" {
		return nil
	}
	if strings.HasPrefix(reason, forming.Paused) {
		return errors.New(reason)
	}
	return fmt.Errorf("the cluster is strict, and serves no calls until its leader, %s, has confirmed its claim in the backup store: %s; "+
		"if only new nodes can reach the store, run 'clatter voters promote' for one of them, and stop an old node", leader, reason)
}

// paused reports whether this node knows that its leader has obeyed forming.Pause.
func (e *Engine) paused() bool {
	err := e.suspension()
	return err != nil && strings.HasPrefix(err.Error(), forming.Paused)
}

// suspensionReport is a leader's answer to voter.MethodSuspension.
type suspensionReport struct{ leader, reason string }

// followSuspension asks the leader for its reason while it refuses this node's calls or reads, until ctx ends.
//
// A replica adopts its leader's pause, so that the group stays paused when the leader changes. It then keeps
// asking until a leader has resumed. So does a paused leader once it has stepped down.
func (e *Engine) followSuspension(ctx context.Context) {
	for adopted := false; ctx.Err() == nil; {
		changed, v := e.changed(), e.member()
		if !adopted && e.suspendedBy.Load() == nil && (v == nil || !v.OutOfTouch()) {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				continue
			case <-e.driver.Refused():
			}
		}
		told, answered := e.askForSuspension(ctx)
		e.suspendedBy.Store(told)
		switch v := e.replica(); {
		case v == nil || v.Leader() != nil:
			adopted = v != nil && e.paused()
		case told != nil && strings.HasPrefix(told.reason, forming.Paused):
			adopted = true
			v.Pause(&told.reason)
		case adopted && answered:
			adopted = false
			v.Pause(nil)
		}
		wait.Sleep(ctx, askSuspension)
	}
}

// askForSuspension returns a report only if another node leads, and says that it serves no calls.
func (e *Engine) askForSuspension(ctx context.Context) (told *suspensionReport, answered bool) {
	l := e.driver.RemoteLink()
	if l == nil || l.Relayed {
		return nil, false
	}
	ctx, cancel := e.requestContext(ctx)
	defer cancel()
	reason, err := e.cfg.Transport.Call(ctx, l.Name, voter.MethodSuspension, e.seatRequest(0))
	if err != nil || len(reason) == 0 {
		return nil, err == nil
	}
	return &suspensionReport{l.Name, display.Text(string(reason))}, true
}
