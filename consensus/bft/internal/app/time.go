package app

import (
	"math"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// Cluster time advances one step when f+1 replicas have voted that the current step is over. An
// honest replica votes a full step after it saw the step begin, and one of any f+1 is honest, so
// time never runs fast. The honest replicas are more than f, so liars cannot stop it.

const (
	stepNanos = uint64(wire.Step)

	// The machine expires sessions and keys in slices. A block runs at most maxSlices of each.
	maxSlices   = 16
	expireLimit = 1000
)

// WantsVote reports whether the replica should vote once the current step is over. Time stands
// still while nothing depends on it, so an idle cluster writes no blocks.
func (a *App) WantsVote(replica wire.Key) bool {
	voted, isReplica := a.votes[replica]
	_, due := a.machine.NextDue()
	return isReplica && !voted && (due || len(a.sessions) > 0)
}

func (a *App) admitVote(replica wire.Key, step uint64) error {
	switch voted, isReplica := a.votes[replica]; {
	case !isReplica:
		return ErrStranger
	case step < a.step || step == a.step && voted:
		return ErrReplayed
	case step > a.step+1:
		return ErrEarly
	}
	return nil
}

func (a *App) vote(replica wire.Key, step uint64) {
	if step != a.step {
		return
	}
	a.votes[replica] = true
	n := 0
	for _, voted := range a.votes {
		if voted {
			n++
		}
	}
	if n < a.charter.Faults()+1 {
		return
	}
	a.step++
	for key := range a.votes {
		a.votes[key] = false
	}
	// Machine.Expirable must not decide this: it may differ on a replica that was restored.
	for range maxSlices {
		if a.run(command.OpExpire, &command.Expire{Limit: expireLimit}).N == 0 {
			break
		}
	}
}

// catchUp continues work that is due and was too much for one entry.
func (a *App) catchUp() {
	for range maxSlices {
		if at, some := a.machine.NextDue(); !some || at > a.machine.Clock() {
			return
		}
		a.execute(&command.Cmd{Op: command.OpTick}, nil)
	}
}

// padded adds a step to a duration, because it may begin just before the current step ends.
// Zero stays zero.
func padded(ns uint64) uint64 {
	if ns == 0 {
		return 0
	}
	return min(ns, math.MaxUint64-stepNanos) + stepNanos
}
