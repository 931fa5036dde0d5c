package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// foreign returns an error if a command is of a newer version, or would move the cluster to one.
// Skipping it would diverge silently from the replicas that know it (R1), so the replica stops
// before it applies any of the entry. A command that cannot be decoded is answered Invalid by
// every version.
func foreign(index uint64, cmds [][]byte) error {
	for _, raw := range cmds {
		op, ok := command.OpOf(raw)
		if ok && !op.Known() {
			return fmt.Errorf("machine: entry %d has command %d, which this version does not know: a newer one wrote it; update this node", index, op)
		}
		if ok && op == command.OpVersion {
			if to := targetVersion(raw); to > version.Newest {
				return fmt.Errorf("machine: entry %d: %w", index, command.UnsupportedVersion(to))
			}
		}
	}
	return nil
}
