package memwatch

import (
	"context"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

// Monitor compares the state of this node's replica with the memory of its process.
type Monitor struct {
	Log    *slog.Logger
	Limits func() (container, goLimit int64)
	NoDir  bool

	announced throttle.Log
	closed    bool // guarded by softLimit.mu
}

// Status is the result of one comparison.
type Status struct {
	Process sizing.Process
	Problem sizing.Problem
}

// Process returns the present limits.
func (m *Monitor) Process() sizing.Process {
	container, goLimit := m.Limits()
	return sizing.Process{Container: container, GoLimit: goLimit, NoDir: m.NoDir}
}

// Status returns the zero Status on a node without a replica.
func (m *Monitor) Status(at localstate.Position) Status {
	if at.Cluster == 0 || at.Removed {
		return Status{}
	}
	p := m.Process()
	if at.Unseeded && !p.Exceeded(at.StateBytes) { // the backup that is arriving may bring a limit
		return Status{Process: p}
	}
	return Status{p, p.Check(at.StateBytes, limitAt(at))}
}

func limitAt(p localstate.Position) sizing.Limit {
	return sizing.Limit{Bytes: p.MemoryLimit, Derived: p.MemoryDerived}
}

// BeforeLoad prepares for a large snapshot. It logs one that the process may not survive loading.
func (m *Monitor) BeforeLoad(snapshotBytes int64) {
	m.restrainGarbage(snapshotBytes)
	switch p := m.Process(); {
	case p.Exceeded(snapshotBytes):
		m.Log.Warn(sizing.StateTooLarge.String(), "snapshot_bytes", snapshotBytes, "memory", p.String(),
			"advice", "Keep the directories, and give "+p.Grant(sizing.RoomFor(snapshotBytes))+
				". A state of small records needs several times as much.")
	case p.Exceeded(8 * snapshotBytes): // small records take far more memory than disk space
		m.Log.Info("loading a snapshot; if the process is killed now, keep its directory and give it more memory",
			"snapshot_bytes", snapshotBytes, "memory", p.String())
	}
}

// Run keeps Go's soft memory limit in step with the state, and logs problems, until ctx ends.
func (m *Monitor) Run(ctx context.Context, position func() localstate.Position) {
	var last warning
	for {
		at := position()
		m.restrainGarbage(at.StateBytes)
		w := warning{m.Status(at), at.StateBytes, limitAt(at), time.Now()}
		if w.dueAfter(last) {
			last = w
			m.log(ctx, w)
		}
		if !wait.Sleep(ctx, pollEvery) {
			return
		}
	}
}

func (m *Monitor) log(ctx context.Context, w warning) {
	level := slog.LevelWarn
	if w.Problem == sizing.NothingKnown {
		level = slog.LevelInfo
	}
	m.Log.Log(ctx, level, w.Problem.String(), "state_bytes", w.state, "memory_bytes", formatLimit(w.limit.Bytes),
		"memory", w.Process.String(), "advice", w.Process.Advice(w.state, w.limit))
}

type warning struct {
	Status
	state int64
	limit sizing.Limit
	at    time.Time
}

// dueAfter reports whether w is worth a line after last. A state that hovers at a threshold is not.
func (w warning) dueAfter(last warning) bool {
	switch {
	case w.Problem == sizing.None:
		return false
	case w.Problem > last.Problem || (w.limit != last.limit && !w.limit.Derived):
		return true
	case w.Problem >= sizing.Unlimited && w.state >= last.state+last.state/4:
		return true
	}
	return w.Problem.AtRisk() && w.at.Sub(last.at) >= remindEvery
}

func formatLimit(limit int64) string {
	if limit == 0 {
		return "unset"
	}
	return sizing.Format(limit)
}
