package aged

import "github.com/clatter-go/clatter/internal/machine"

// BuildThin is [Build] with fewer of the records that only fill their sections.
func BuildThin(clusterVersion int) (*machine.Machine, error) { return build(clusterVersion, true) }
