package voter_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// The new leader has a newer snapshot, and a log that continues the one that is being verified. Its
// offer is waiting at the receiver when that one is installed, or is repeated while the state is restored.
func TestANewLeaderSendsNoSecondSnapshotToAVoterThatItsLogReaches(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, wait := range map[string]time.Duration{"waiting": time.Second, "repeated": 2*protocol.BulkTimeout + voter.CarryPause + 10*time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := enginetest.New(t, 3, enginetest.ShortLog, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
				defer c.Stop()
				ctx, cancel := enginetest.Within(400 * time.Second)
				defer cancel()
				lead := c.Leader()
				late, next := c.Others(lead)[0], c.Others(lead)[1]
				c.Net.Isolate(late.Addr)
				beyond(c, ctx, late)
				var received atomic.Int32
				verified := make(chan struct{})
				late.FS.Fault(func(op vfs.Op) error {
					if strings.HasSuffix(op.Name, "incoming.tmp") && op.Kind == vfs.OpCreate {
						received.Add(1)
					} else if strings.HasSuffix(op.Name, "incoming.tmp") && op.Kind == vfs.OpRead {
						select {
						case <-verified:
						case <-ctx.Done():
						}
					} else if strings.HasSuffix(op.Name, ".snap") && op.Kind == vfs.OpRead {
						time.Sleep(100 * time.Millisecond)
					}
					return nil
				})
				c.Net.Heal()
				time.Sleep(20 * time.Second)
				require.EqualValues(t, 1, received.Load())

				next.Replica().Hurry()
				time.Sleep(time.Second)
				require.NoError(t, lead.Engine.Resign(ctx))
				require.Same(t, next, c.Leader())
				time.Sleep(wait)
				close(verified)
				time.Sleep(20 * time.Second)

				offered, err := next.Replica().Log().Snapshot()
				require.NoError(t, err)
				installed := late.Replica().Installed().Load()
				require.NotZero(t, installed)
				require.Greater(t, offered.GetMetadata().GetIndex(), installed)
				require.EqualValues(t, 1, received.Load())
				c.Converge(ctx)
			})
		})
	}
}

// A snapshot that is opened after the term of raft's request may hold entries that the leaders of the
// terms in between lack. Its offer would also end the transfer of the present leader.
func TestASnapshotIsNotOfferedUnderAnEarlierTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		lead := c.Leader()
		from, to := lead.Replica(), c.Others(lead)[0].Replica()
		order := &raftpb.Message{Type: new(raftpb.MsgSnap), From: new(from.ID()), To: new(to.ID()), Term: new(from.View().Load().Term())}
		require.NoError(t, lead.Put(ctx, "k", "v"))
		require.NoError(t, lead.Engine.Resign(ctx))
		require.NotSame(t, lead, c.Leader())

		var interrupted atomic.Bool
		require.True(t, to.Receiver().Enter(ctx, to.Ctx().Done(), func() { interrupted.Store(true) }))
		defer to.Receiver().Leave()
		err := from.SendSnapshot(ctx, order)
		require.False(t, interrupted.Load())
		require.ErrorIs(t, err, protocol.ErrMoved)
	})
}
