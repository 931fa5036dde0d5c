package voter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// erasureSteps divides erasure_seconds. A round, and a replica's work for it, are each late by at most one step.
	erasureSteps = 64

	maxErasurePause = time.Second

	// erasureRetry is when a snapshot is asked for again. One that has failed is retried by itself before that.
	erasureRetry = time.Minute
)

// eraser removes from the files what the machine's rounds of erasure demand; see machine.Erasure. It
// reads what is left to do from the log, so a restart loses nothing.
//
// It removes only what a durable snapshot replaces, and never what a follower is still reading.
type eraser struct {
	voter   *Voter
	done    uint64 // the index of the last round that is carried out
	lagging laggingFollowers

	askedFor uint64 // the index that the last requested snapshot had to reach
	askedAt  time.Time
}

// erase is the eraser's goroutine.
func (v *Voter) erase(ctx context.Context) {
	e := &eraser{voter: v}
	for pause := maxErasurePause; wait.Sleep(ctx, pause) && !v.poisoned(); {
		due := v.erasureDue()
		if due.Limit == 0 {
			continue
		}
		pause = min(maxErasurePause, due.Limit/erasureSteps)
		v.tickIfIdle(due)
		if v.cfg.Dir == "" {
			continue
		}

		e.lagging.observe(v.view.Load(), v.pins.least(), time.Now())
		obstacle, err := e.step(due)
		if err != nil {
			v.poison(fmt.Errorf("erase deleted data: %w", err))
			return
		}
		v.erasure.note(due, obstacle, time.Now())
	}
}

// erasureDue returns what the applied entries demand. It does not wait for the state machine.
func (v *Voter) erasureDue() machine.Erasure {
	v.state.mu.Lock()
	defer v.state.mu.Unlock()
	return v.state.erasure
}

// tickIfIdle lets time pass in the machine of an idle cluster. It compares wall clocks, because a new leader has no
// other measure of how long the cluster has been idle. A wrong clock costs one tick.
func (v *Voter) tickIfIdle(due machine.Erasure) {
	if v.office() == nil || time.Since(time.Unix(0, due.Wall)).Abs() < due.Limit/erasureSteps {
		return
	}
	if v.applied.Load() < v.lastIndex() { // an entry is under way
		return
	}
	tick := command.Cmd{Op: command.OpTick}
	v.propose(protocol.Proposal{Sink: make(verdictSink, 1), Op: tick.Op, Cmd: tick.Encode()})
}

func (v *Voter) lastIndex() uint64 {
	last, _ := v.log.LastIndex() // 0 if the log is closed
	return last
}

// step does what can be done now. It returns what keeps deleted data in the files, or "". An error ends the replica.
func (e *eraser) step(due machine.Erasure) (obstacle string, err error) {
	if due.Snapshot == e.done {
		return "", nil
	}
	v := e.voter

	// The snapshot comes before the new segment, because on a nearly full disk it frees the space for that.
	to, separate := v.log.Boundary(due.Log)
	if saved, err := e.save(max(due.Snapshot, to)); !saved {
		return "a snapshot has not been saved", err
	}
	if obstacle, err = e.compact(to); err != nil {
		return "", err
	}

	v.receiver.whileFree(func() { v.log.DropIncomingUpTo(v.applied.Load()) })
	if err := v.log.RemoveLeftovers(); err != nil {
		obstacle = "an old file cannot be removed: " + err.Error()
	}

	// The next round drops the entries up to this one, and only whole segments can go.
	err = v.log.SplitAfter(due.Snapshot)
	_, full := errors.AsType[*wal.FullError](err)
	switch {
	case full && !separate:
		return "the log cannot begin a new segment: " + err.Error(), nil
	case full:
		return obstacle, nil
	case err != nil:
		return "", err
	case !separate:
		return "the log has not been compacted", nil // the next step can
	case obstacle == "":
		e.done = due.Snapshot
	}
	return obstacle, nil
}

// save reports whether the newest snapshot has reached index, and otherwise asks for one.
func (e *eraser) save(index uint64) (saved bool, err error) {
	v := e.voter
	last, err := v.log.Snapshot()
	if err != nil || last.GetMetadata().GetIndex() >= index {
		return err == nil, err
	}

	if v.applied.Load() >= index && (e.askedFor != index || time.Since(e.askedAt) >= erasureRetry) {
		e.askedFor, e.askedAt = index, time.Now()
		v.snap.askUnlessRunning(v)
	}
	return false, nil
}

// compact drops the log up to an index that the snapshot covers, but for what followers are reading.
func (e *eraser) compact(to uint64) (obstacle string, err error) {
	v := e.voter
	first, err := v.log.FirstIndex()
	if err != nil || to == 0 {
		return "", err
	}
	if !v.heeds(to) {
		return "the replica has stopped", nil
	}

	if needed := min(v.pins.least(), e.lagging.needed(first, time.Now())); needed < to {
		to, obstacle = needed, "a follower that is catching up needs the old log"
	}
	return obstacle, v.log.Compact(to)
}
