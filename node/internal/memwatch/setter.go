// Package memwatch gives the cluster its memory limit, configured or derived, keeps Go's garbage within the
// container, and warns when the state may outgrow the memory of this process. It polls what the replica has
// published, so it never delays the state machine.
package memwatch

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

const (
	pollEvery   = 250 * time.Millisecond
	retryAfter  = 2 * time.Second
	retryDenied = time.Minute // a policy can change without a restart
	remindEvery = time.Hour
)

// Setter gives a cluster that has no chosen memory limit the configured one.
type Setter struct {
	Want     int64
	Log      *slog.Logger
	Position func() localstate.Position

	// SetIfUnset returns the limit that the cluster had, or sets it and returns 0.
	SetIfUnset func(ctx context.Context, limit int64) (had int64, err error)

	// settled is the group in which this node has seen a limit. If that limit disappears, an operator
	// has removed it. A re-formed group may have lost it instead.
	settled  uint64
	seen     int64 // the limit that was last compared
	local    int64 // the replica's limit at the last step
	failures failureLog
}

// Run returns when ctx ends.
func (s *Setter) Run(ctx context.Context) {
	for pause := pollEvery; wait.Sleep(ctx, pause); {
		pause = s.step(ctx)
	}
}

// step returns the time until the next one.
func (s *Setter) step(ctx context.Context) time.Duration {
	p := s.Position()
	switch {
	case !p.Votes || p.Leaderless || p.Unseeded: // a limit must not keep a new cluster from restoring its backup
		return pollEvery
	case p.Cluster == s.settled:
		if p.MemoryLimit != s.local { // until then, the replica may only lag behind what SetIfUnset has seen
			s.local = p.MemoryLimit
			s.compare(p.MemoryLimit, p.StateBytes)
		}
		return retryAfter
	}
	had, err := s.SetIfUnset(ctx, s.Want)
	if err != nil {
		return s.failures.note(s.Log, err, s.Want)
	}
	s.settled, s.seen, s.local = p.Cluster, s.Want, p.MemoryLimit
	switch {
	case had != 0:
		s.compare(had, p.StateBytes)
	case sizing.Fills(p.StateBytes, s.Want):
		s.Log.Warn("memory_bytes was set from this node's configuration, and the state already fills it: new tasks and data may be refused until it shrinks, "+
			"also those of task handlers; if that holds up a backlog, make sure that the voters have the memory, and run the command",
			"memory_bytes", sizing.Format(s.Want), "state_bytes", p.StateBytes, "command", sizing.SetCommand(sizing.RoomFor(p.StateBytes)))
	default:
		s.Log.Info("memory_bytes was set from this node's configuration", "memory_bytes", sizing.Format(s.Want))
	}
	return retryAfter
}

// compare warns once of each limit that differs from the configured one. It names the command that sets the
// configured one, unless that would lower the limit so far that the state fills it.
func (s *Setter) compare(limit, state int64) {
	if limit == s.seen {
		return
	}
	s.seen = limit
	if limit == s.Want {
		return
	}

	const differs = "the cluster's memory_bytes differs from this node's MemoryBytes, and stays as it is: "
	log := s.Log.With("memory_bytes", formatLimit(limit), "configured", sizing.Format(s.Want))
	if s.Want < limit && sizing.Fills(state, s.Want) {
		log.Warn(differs + "change the configuration, because the state would fill the configured limit")
		return
	}
	log.Warn(differs+"run the command, or change the configuration", "command", sizing.SetCommand(s.Want))
}

// failureLog limits the warnings of a node that cannot set the limit.
type failureLog struct{ warnedAt time.Time }

// note logs an error that needs an operator, and returns the time until the next attempt.
func (s *failureLog) note(log *slog.Logger, err error, want int64) time.Duration {
	for _, passing := range []error{consensus.ErrNoQuorum, consensus.ErrUnknown, consensus.ErrClosed, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, passing) {
			return retryAfter
		}
	}
	if s.warnedAt.IsZero() || time.Since(s.warnedAt) >= remindEvery {
		s.warnedAt = time.Now()
		log.Warn("this node cannot set memory_bytes yet, and keeps trying", "err", err, "command", sizing.SetCommand(want))
	}
	if errors.Is(err, consensus.ErrDenied) {
		return retryDenied
	}
	return retryAfter
}
