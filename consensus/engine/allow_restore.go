package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

// methodAllowRestore takes the genesis hash, and answers with a restoreAnswer.
const methodAllowRestore = "backups/allow-restore"

// allowanceLife ends a permission that has not led to a restore, so that a cluster which goes on waiting cannot take
// over the store at some later stop of the one that uses it.
const allowanceLife = 15 * time.Minute

// restoreAnswer is what a node makes of the permission. Of several answers, the highest counts.
type restoreAnswer byte

const (
	restoreUnanswered restoreAnswer = iota
	restoreNoted                    // by a node that does not lead
	restoreAccepted                 // by the leader
	restoreNeedless                 // the cluster has a state
)

// RestoreAllowed implements localstate.Replica.
func (s localState) RestoreAllowed() bool {
	at := s.e.restoreAllowed.Load()
	return at != nil && time.Since(*at) < allowanceLife
}

// AllowRestore implements localstate.Replica. It tells every node that can vote, so that the permission outlasts a
// change of the leader, and returns once the leader has it.
func (s localState) AllowRestore(ctx context.Context) error {
	if denied := s.e.deniedAdmin(); denied != nil {
		return denied
	}
	for {
		answer, err := s.e.spreadAllowance(ctx)
		switch {
		case answer == restoreNeedless:
			return fmt.Errorf("%w: the cluster already has a state, so it does not wait for a restore", consensus.ErrInvalid)
		case answer == restoreAccepted:
			return nil
		case access.Remote(err) != nil:
			return access.Remote(err)
		case !wait.Sleep(ctx, time.Second):
			return errors.Join(fmt.Errorf("%w, so the restore has not begun", consensus.ErrNoQuorum), err)
		}
	}
}

// spreadAllowance asks all nodes once. The error is the last one of a call.
func (e *Engine) spreadAllowance(ctx context.Context) (best restoreAnswer, err error) {
	if e.founder.Genesis() == nil {
		return restoreUnanswered, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*protocol.RequestTimeout)
	defer cancel()

	hash := e.hash()
	best = e.allowRestore(e.cfg.Name)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range e.cfg.Roster.Peers() {
		if p.Dead || p.Leaving || p.NonVoter {
			continue
		}
		wg.Go(func() {
			answer, failure := e.cfg.Transport.Call(ctx, p.Name, methodAllowRestore, hash[:])
			mu.Lock()
			defer mu.Unlock()
			if failure != nil {
				err = failure
			} else if len(answer) > 0 {
				best = max(best, restoreAnswer(answer[0]))
			}
		})
	}
	wg.Wait()
	return best, err
}

func (e *Engine) answerAllowRestore(_ context.Context, from transport.Peer, req []byte) ([]byte, error) {
	if hash := e.hash(); e.founder.Genesis() == nil || !bytes.Equal(req, hash[:]) {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: e.cfg.Name + " is not a member of that cluster"}
	}
	return []byte{byte(e.allowRestore(from.Name))}, nil
}

func (e *Engine) allowRestore(by string) restoreAnswer {
	v := e.member()
	switch {
	case v == nil:
		return restoreUnanswered
	case !v.Unseeded():
		return restoreNeedless
	}

	e.restoreAllowed.Store(new(time.Now()))
	if v.Leader() == nil {
		return restoreNoted
	}
	e.cfg.Logger.Warn("consensus: an operator has allowed the new cluster to restore its backup store", "node", e.cfg.Name, "by", by)
	return restoreAccepted
}
