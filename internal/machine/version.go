package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/version"
)

// foreign returns an error if a command is of a newer version, or would move the cluster to one.
// Skipping it would diverge silently from the replicas that know it (R1), so the replica stops
// before it applies any of the entry. A command that cannot be decoded is answered Invalid by
// every version.
func foreign(index uint64, cmds [][]byte) error {
	for _, raw := range cmds {
		op, ok := opOf(raw)
		if ok && !op.Known() {
			return fmt.Errorf("machine: entry %d has command %d, which this version does not know: a newer one wrote it; update this node", index, op)
		}
		if ok && op == OpVersion {
			if to := targetVersion(raw); to > version.Newest {
				return fmt.Errorf("machine: entry %d: %w", index, tooNew(to))
			}
		}
	}
	return nil
}

// opOf reads the op of an encoded Cmd and nothing else, because every command of every
// entry passes here: it makes no list of what was done.
func opOf(cmd []byte) (op Op, ok bool) {
	k := coder{b: cmd, reading: true}
	var skipped uint64
	for range 3 { // session, sequence, floor
		k.u64(&skipped)
	}
	for range k.count(0) {
		k.u64(&skipped)
	}
	k.u8((*uint8)(&op))
	return op, k.err == nil
}
