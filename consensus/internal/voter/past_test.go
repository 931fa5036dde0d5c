package voter_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// What a follower lacks may be in memory no more. The leader's disk gives 64 MiB/s here: whoever
// writes meanwhile is not to wait for it, and nobody is to be elected.
func TestALeaderDoesNotStandStillWhileItReadsOldEntries(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		ctx, cancel := enginetest.Within(600 * time.Second)
		defer cancel()
		lead := c.Leader()
		late := c.Others(lead)[0]
		c.Net.Isolate(late.Addr)
		value := string(make([]byte, 128<<10))
		for i := range 40 << 3 {
			require.NoError(t, lead.Put(ctx, fmt.Sprint("k", i%50), value))
		}
		time.Sleep(15 * time.Second)
		term, reads := lead.Engine.Status().Term, 0
		lead.FS.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.Contains(op.Name, "raft") {
				reads++
				time.Sleep(2 * time.Millisecond)
			}
			return nil
		})
		defer lead.FS.Fault(nil)
		c.Net.Heal()
		var slowest time.Duration
		for late.Engine.Status().Applied < lead.Engine.Status().Applied-100 {
			began := time.Now()
			require.NoError(t, lead.Put(ctx, "k", "v"))
			slowest = max(slowest, time.Since(began))
			time.Sleep(10 * time.Millisecond)
		}
		require.Greater(t, reads, 100, "vacuous: it was all in memory")
		require.Less(t, slowest, 100*time.Millisecond)
		require.Equal(t, term, lead.Engine.Status().Term)
		c.Converge(ctx)
	})
}
