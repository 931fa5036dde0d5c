package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

// methodConfirmLoss takes the genesis hash. It answers with the reason for a refusal, or with nothing.
const methodConfirmLoss = "seats/confirm-loss"

// confirmationLife limits a confirmation that has not led to a leader, beyond Config.ReviveAfter.
const confirmationLife = 5 * time.Minute

// confirmAdvice is for a loss that the nodes cannot tell from a partition.
const confirmAdvice = "once you are sure that the missing nodes have stopped, run 'clatter voters reset'"

// confirmation is an operator's statement that no nodes run but these.
type confirmation struct {
	running []string // advertised addresses
	expires time.Time
}

// ConfirmLoss implements localstate.Replica. One node is told, and the others learn it by their census.
func (s localState) ConfirmLoss(ctx context.Context) error {
	e := s.e
	if denied := e.deniedAdmin(); denied != nil {
		return denied
	}
	wait.Await(ctx, 5*protocol.RequestTimeout, e.founder.Done(), nil) // a node that has just started
	refusal, err := e.sendConfirmation(ctx)
	if len(refusal) > 0 {
		return &consensus.SeatError{Order: "reset", Node: "the voters", Reason: display.Text(string(refusal))}
	}
	return err
}

func (e *Engine) sendConfirmation(ctx context.Context) (refusal []byte, err error) {
	hash := e.hash()
	if !e.cfg.NonVoter {
		return e.answerConfirmLoss(ctx, e.cfg.Transport.Self(), hash[:])
	}
	for _, p := range e.cfg.Roster.Peers() {
		if p.Dead || p.Leaving || p.NonVoter {
			continue
		}
		if refusal, err = e.cfg.Transport.Call(ctx, p.Name, methodConfirmLoss, hash[:]); err == nil {
			return refusal, nil
		} else if denied := access.Remote(err); denied != nil {
			return nil, denied
		}
	}
	return nil, errors.Join(fmt.Errorf("%w, and no node that can vote has taken the request", consensus.ErrNoQuorum), err)
}

func (e *Engine) answerConfirmLoss(ctx context.Context, from transport.Peer, req []byte) ([]byte, error) {
	if hash := e.hash(); e.founder.Genesis() == nil || !bytes.Equal(req, hash[:]) || e.cfg.NonVoter {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: e.cfg.Name + " cannot vote in that cluster"}
	}
	if refusal := e.confirmLoss(ctx); refusal != nil {
		return fmt.Append(nil, refusal), nil
	}
	e.cfg.Logger.Warn("consensus: an operator has confirmed that the nodes that do not answer have stopped", "node", e.cfg.Name, "by", from.Name)
	return nil, nil
}

// confirmLoss records a confirmation, unless the cluster would not continue even with it.
func (e *Engine) confirmLoss(ctx context.Context) error {
	reports, err := e.takeCensus(ctx, false)
	if err != nil {
		return err
	}
	reports[0].Confirmed = nil
	for _, r := range reports {
		if !r.NonVoter {
			reports[0].Confirmed = append(reports[0].Confirmed, r.Self.Addr)
		}
	}
	if _, err := forming.Decide(forming.Evidence{Nodes: reports}); err != nil && !isWait(err) {
		return err
	}
	e.census.confirmed.Store(&confirmation{reports[0].Confirmed, time.Now().Add(e.cfg.ReviveAfter + confirmationLife)})
	return nil
}
