package machine

import (
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/version"
)

// startVersion returns the cluster version at which a random history begins. That is the newest for two
// seeds in three, because its rules are the least tested. The others take the older versions in turn,
// the latest first.
func startVersion(seed uint64) uint8 {
	if seed%3 != 1 {
		return version.Newest
	}
	return uint8(version.Newest - 1 - seed/3%(version.Newest-version.First))
}

// newMachineAt returns an empty state at a cluster version.
func newMachineAt(v uint8) *Machine {
	m := New()
	m.migrate(v, 0, 0)
	return m
}

// drawMachine returns an empty state for a property test.
func drawMachine(t *rapid.T) *Machine {
	versions := make([]uint8, 3*(version.Newest-version.First))
	for i := range versions {
		versions[i] = startVersion(uint64(i))
	}
	return newMachineAt(rapid.SampledFrom(versions).Draw(t, "version"))
}
