package machine

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/version"
)

// SetVersion raises the cluster version. The commands that follow it, in the same entry too, run
// under the new rules. Only the leader proposes it. It changes nothing if the cluster is already
// at To or above. N of the answer is the version afterwards.
type SetVersion struct{ To uint64 }

func (m *SetVersion) fields(k *coder) { k.u64(&m.To) }

// Version returns the cluster version.
func (m *Machine) Version() int { return int(m.version) }

// setVersion relies on Apply to have stopped at a version that this build does not support.
func (m *Machine) setVersion(a *apply, c *SetVersion) Result {
	m.migrate(uint8(c.To), a.clock, a.wall)
	return Result{N: uint64(m.version)}
}

// migrate brings the state to cluster version to, at the given cluster time and wall time. It runs
// when the version is raised, and on an older backup before that is restored.
func (m *Machine) migrate(to uint8, clock uint64, wall int64) {
	for m.version < to {
		m.version++
		for _, step := range migrations[m.version] {
			step(m, clock, wall)
		}
	}
}

// migrations has, for each cluster version, the steps that convert the state of the version before.
var migrations = [version.Newest + 1][]func(m *Machine, clock uint64, wall int64){
	version.Second: {
		summariseHistory,
		startLimiterUse,
		startRealTime,
		separateDeadLetters,
	},
}

// targetVersion returns the version that an encoded OpVersion command asks for, or 0 if the
// command is malformed.
func targetVersion(raw []byte) uint64 {
	var c Cmd
	var set SetVersion
	if c.Decode(raw) != nil || Decode(c.Body, &set) != nil {
		return 0
	}
	return set.To
}

// VersionOf returns the cluster version of a log entry, a snapshot or a backup. It fails if this
// build does not support that version.
func VersionOf(b []byte) (uint8, error) {
	switch {
	case len(b) == 0 || b[0] == 0:
		return 0, errors.New("the data does not start with a cluster version")
	case b[0] > version.Newest:
		return 0, tooNew(uint64(b[0]))
	}
	return b[0], nil
}

func tooNew(v uint64) error {
	return fmt.Errorf("cluster version %d is newer than this build, which supports up to version %d: upgrade this node", v, version.Newest)
}
