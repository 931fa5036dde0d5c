package consensus

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/vfs"
)

// The new leader has a newer snapshot, and a log that continues the one that is being verified. Its
// offer is waiting at the receiver when that one is installed, or is repeated while the state is restored.
func TestANewLeaderSendsNoSecondSnapshotToAVoterThatItsLogReaches(t *testing.T) {
	for name, wait := range map[string]time.Duration{"waiting": time.Second, "repeated": 2*carrySilence + carryPause + 10*time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3, short, func(_ int, cfg *Config) { cfg.Pace = LAN })
				defer c.stop()
				ctx, cancel := within(400 * time.Second)
				defer cancel()
				lead := c.leader()
				late, next := c.others(lead)[0], c.others(lead)[1]
				c.net.Isolate(late.addr)
				beyond(c, ctx, late)
				var received atomic.Int32
				verified := make(chan struct{})
				late.fs.Fault(func(op vfs.Op) error {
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
				c.net.Heal()
				time.Sleep(20 * time.Second)
				require.EqualValues(t, 1, received.Load())

				next.replica().hurry()
				time.Sleep(time.Second)
				require.NoError(t, lead.engine.Resign(ctx))
				require.Same(t, next, c.leader())
				time.Sleep(wait)
				close(verified)
				time.Sleep(20 * time.Second)

				offered, err := next.replica().log.Snapshot()
				require.NoError(t, err)
				installed := late.replica().installed.Load()
				require.NotZero(t, installed)
				require.Greater(t, offered.GetMetadata().GetIndex(), installed)
				require.EqualValues(t, 1, received.Load())
				c.level(ctx)
			})
		})
	}
}

// A snapshot that is opened after the term of raft's request may hold entries that the leaders of the
// terms in between lack. Its offer would also end the transfer of the present leader.
func TestASnapshotIsNotOfferedUnderAnEarlierTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		ctx, cancel := within(time.Minute)
		defer cancel()
		lead := c.leader()
		from, to := lead.replica(), c.others(lead)[0].replica()
		order := &raftpb.Message{Type: new(raftpb.MsgSnap), From: new(from.ID()), To: new(to.ID()), Term: new(from.view.Load().term)}
		require.NoError(t, lead.put(ctx, "k", "v"))
		require.NoError(t, lead.engine.Resign(ctx))
		require.NotSame(t, lead, c.leader())

		var interrupted atomic.Bool
		require.True(t, to.receiver.enter(ctx, to.ctx.Done(), func() { interrupted.Store(true) }))
		defer to.receiver.leave()
		err := from.peer(to.ID()).bulk.carry(ctx, order)
		require.False(t, interrupted.Load())
		require.ErrorIs(t, err, errMoved)
	})
}
