package app

import (
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// Cluster time advances one step when f+1 replicas have voted that the current step is over. An
// honest replica votes a full step after it saw the step begin, and one of any f+1 is honest, so
// time never runs fast. The honest replicas are more than f, so liars cannot stop it.
//
// From SecondRules on, a vote can span several steps, so that time needs no blocks of its own while
// nothing is due. A lease must not be charged for time that passed before it began. So votes are
// counted before a block's commands, and a span counts in full only if its signer knew the last block.

const (
	stepNanos = uint64(wire.Step)

	// The machine expires sessions and keys in slices. A block runs at most maxSlices of each.
	maxSlices   = 16
	expireLimit = 1000
)

// NextDue returns the first step at which something expires. Time stands still while nothing
// depends on it, so a cluster without sessions and TTLs writes no blocks.
func (a *App) NextDue() (step uint64, some bool) {
	at, some := a.machine.NextDue()
	if deadline, ok := a.machine.FirstDeadline(); ok && (!some || deadline < at) {
		at, some = deadline, true
	}
	return at/stepNanos + min(at%stepNanos, 1), some
}

// Voted reports whether the replica's vote for the current step has been counted.
func (a *App) Voted(replica wire.Key) bool { return a.votes[replica] }

func (a *App) admitSpan(replica wire.Key, s *wire.Span) error {
	switch {
	case a.rules < SecondRules:
		return ErrEarly
	case a.IsReplica(replica) && s.Step == a.step && s.Steps > 1 && s.Height == a.height:
		return nil // it says more than a vote that has been counted
	}
	return a.admitVote(replica, s.Step)
}

// countSpans advances time as far as f+1 replicas have voted. a.height is still that of the last block.
func (a *App) countSpans(txs iter.Seq[*Tx]) {
	steps := map[wire.Key]uint64{}
	for tx := range txs {
		span := tx.Span
		if tx.Kind == wire.KindVote {
			span.Step = tx.Vote.Step
		}
		if span.Step != a.step {
			continue
		}
		a.votes[tx.Signer] = true
		if span.Height == a.height {
			steps[tx.Signer] = max(steps[tx.Signer], span.Steps)
		}
	}
	for key, voted := range a.votes {
		if voted {
			steps[key] = max(steps[key], 1)
		}
	}
	if i := len(steps) - 1 - a.charter.Faults(); i >= 0 {
		a.advance(slices.Sorted(maps.Values(steps))[i])
	}
}

func (a *App) admitVote(replica wire.Key, step uint64) error {
	switch voted, isReplica := a.votes[replica]; {
	case !isReplica:
		return ErrStranger
	case step < a.step || (step == a.step && voted):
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
	if n > a.charter.Faults() {
		a.advance(1)
	}
}

func (a *App) advance(steps uint64) {
	a.step += steps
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
