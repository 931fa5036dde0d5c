package consensus

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

// What a follower lacks may be in memory no more. The leader's disk gives 64 MiB/s here: whoever
// writes meanwhile is not to wait for it, and nobody is to be elected.
func TestALeaderDoesNotStandStillWhileItReadsOldEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		ctx, cancel := within(600 * time.Second)
		defer cancel()
		lead := c.leader()
		late := c.others(lead)[0]
		c.net.Isolate(late.addr)
		value := string(make([]byte, 128<<10))
		for i := range 40 << 3 {
			require.NoError(t, lead.put(ctx, fmt.Sprint("k", i%50), value))
		}
		time.Sleep(15 * time.Second)
		term, reads := lead.engine.Status().Term, 0
		lead.fs.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.Contains(op.Name, "raft") {
				reads++
				time.Sleep(2 * time.Millisecond)
			}
			return nil
		})
		defer lead.fs.Fault(nil)
		c.net.Heal()
		var slowest time.Duration
		for late.engine.Status().Applied < lead.engine.Status().Applied-100 {
			began := time.Now()
			require.NoError(t, lead.put(ctx, "k", "v"))
			slowest = max(slowest, time.Since(began))
			time.Sleep(10 * time.Millisecond)
		}
		require.Greater(t, reads, 100, "vacuous: it was all in memory")
		require.Less(t, slowest, 100*time.Millisecond)
		require.Equal(t, term, lead.engine.Status().Term)
		c.level(ctx)
	})
}
