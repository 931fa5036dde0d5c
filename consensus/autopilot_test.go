package consensus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// caughtUpLearners counts the learners that have acknowledged entries to the leader v.
func caughtUpLearners(v *voter) (n int) {
	for _, id := range v.conf.Load().GetLearners() {
		if v.view.Load().group[id].match > 0 {
			n++
		}
	}
	return n
}

// With one of three voters dead the second half of the change, which ends the joint configuration,
// needs the one that leaves. If that went before, nobody could ever write again.
func TestAVoterThatMayLeaveIsNotNeededAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(_ int, cfg *Config) { cfg.Standbys, cfg.Pace, cfg.ReplaceAfter = 1, LAN, time.Hour })
		defer c.stop()
		c.net.SetAll(memnet.Rule{Delay: time.Millisecond})
		lead := c.leader()
		v := lead.replica()
		require.Eventually(t, func() bool { return caughtUpLearners(v) == 1 }, time.Minute, time.Second)
		var voters []*node
		for _, n := range c.others(lead) {
			if n.replica() != nil && n.replica().votes() {
				voters = append(voters, n)
			}
		}
		dead, leaves := voters[0], voters[1]
		dead.kill()
		for said := leaveUnderWay; said != leaveDone; time.Sleep(100 * time.Microsecond) {
			from := transport.Peer{Name: leaves.cfg.Name, Boot: leaves.cfg.Boot}
			b, err := lead.server().answerLeave(t.Context(), from, appendSeatRequest(v.hash, leaves.replica().ID()))
			require.NoError(t, err)
			said = b[0]
			require.NotEqual(t, leaveNobody, said)
		}
		leaves.kill()
		ctx, cancel := within(time.Minute)
		defer cancel()
		require.NoError(t, lead.put(ctx, "k", "v"))
	})
}

// A large state takes longer to come than a dead voter is waited for. Each newcomer that is invited
// meanwhile would need the same state, until all nodes of the cluster are sent it.
func TestNobodyElseIsInvitedWhileAStandbyIsSentTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6, short, func(i int, cfg *Config) {
			if cfg.Standbys, cfg.Pace, cfg.ReplaceAfter, cfg.Expect = 1, LAN, 10*time.Second, 3; i < 3 {
				return
			}
			cfg.Expect, cfg.NonVoter = 0, true
		})
		defer c.stop()
		ctx, cancel := within(10 * time.Minute)
		defer cancel()
		lead := c.leader()
		v := lead.replica()
		for first := uint64(0); first < 100; first, _ = v.log.FirstIndex() {
			require.NoError(t, lead.put(ctx, "k", string(make([]byte, 16<<10))))
		}
		for _, n := range c.nodes[3:] {
			n.stop()
			n.fs.Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, "incoming.tmp") {
					time.Sleep(20 * time.Second)
				}
				return nil
			})
			defer n.fs.Fault(nil)
			n.cfg.NonVoter = false
			n.start()
		}
		time.Sleep(40 * time.Second)
		require.Len(t, v.Seats().all, 4)
		require.Zero(t, caughtUpLearners(v), "vacuous: it has come")
	})
}
