package aged

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// Written is a time shortly after the last entry of the state. Nothing that [Read] lists expires within
// days of it.
var Written = time.Date(2026, time.June, 1, 1, 0, 0, 0, time.UTC)

const (
	// many is the usual number of records of a kind. It fills more than two slices of a view, and with
	// names of the greatest length more than the largest stream buffer.
	many = 1100

	minute = uint64(time.Minute)
	long   = uint64(30 * 24 * time.Hour) // for whatever must not expire
)

// Build returns the aged state at a cluster version. The result depends only on the version and the
// build. Build never decodes that state, so it also works in a build that cannot.
func Build(clusterVersion int) (*machine.Machine, error) { return build(clusterVersion, false) }

// BuildThin is [Build] with fewer of the records that only fill their sections.
func BuildThin(clusterVersion int) (*machine.Machine, error) { return build(clusterVersion, true) }

func build(clusterVersion int, thin bool) (*machine.Machine, error) {
	b := &builder{m: machine.New(), version: clusterVersion, thin: thin, index: 1, wall: Written.Add(-time.Hour).UnixNano()}
	if clusterVersion >= version.Fifth {
		b.wall -= int64(b.bulk(corrections)) * jump // clockJumps adds it again
	}
	for _, step := range []func(){
		b.bootstrap,
		b.restore, // early, because it replaces most tables
		b.clockJumps,
		b.erasureRounds,                           // early, because a round drops history
		b.cutRetention, b.omittedError, b.ceiling, // early, because their low limits would drop results and history
		b.locks, b.semaphores, b.elections, b.fences, b.reservations,
		b.keys, b.counters, b.onceKeys, b.limiters,
		b.queues, b.tasks, b.lostTasks, b.suspectTasks, b.deadLetters, b.fairTasks, b.groups, b.openSweeps, b.supersededTask, b.schedules,
		b.storedSchedules, b.throttles,
		b.taskHistory, b.openSweepByText,
		b.sessions, b.derivedMemory, b.arrival,
		b.correctedTasks, b.wrongClock,
		b.backlog, // last, because further entries would work it off
	} {
		step()
	}
	if b.err == nil {
		b.err = b.m.Check()
	}
	if b.err != nil {
		return nil, fmt.Errorf("build the aged state at version %d: %w", clusterVersion, b.err)
	}
	return b.m, nil
}
