package datadir

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

// The clock stands still, so that only the file can make boots grow: peers refuse what
// comes from a boot that is not above the one they know.
func TestPowerLostAtAnyOperationOfAStartNeverBringsABootBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := func(disk *vfs.Mem) (used Identity) {
			for range 3 {
				id, err := Claim(disk, "/data", "n1")
				if err != nil {
					return used
				}
				used = id
				_ = id.Lock.Close()
			}
			return used
		}
		whole := vfs.NewMem()
		starts(whole)
		for at := uint64(1); at <= whole.Count()+1; at++ {
			for seed := range uint64(6) {
				disk := vfs.NewMem()
				disk.HaltAt(at)
				used := starts(disk)
				if seed == 0 {
					disk.Crash()
				} else {
					disk.Tear(rand.New(rand.NewPCG(seed, at)))
				}
				next, err := Claim(disk, "/data", "n1")
				require.NoError(t, err, "power lost at %d, seed %d", at, seed)
				require.Greater(t, next.Boot, used.Boot, "power lost at %d, seed %d", at, seed)
				require.True(t, used.Origin == 0 || used.Origin == next.Origin, "power lost at %d, seed %d", at, seed)
			}
		}
		t.Logf("%d operations", whole.Count())
	})
}
