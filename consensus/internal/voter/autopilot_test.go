package voter_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	corevoters "github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// caughtUpLearners counts the learners that have acknowledged entries to the leader v.
func caughtUpLearners(v *voter.Voter) (n int) {
	for _, id := range v.Conf().Load().GetLearners() {
		if v.View().Load().Match(id) > 0 {
			n++
		}
	}
	return n
}

// With one of three voters dead the second half of the change, which ends the joint configuration,
// needs the one that leaves. If that went before, nobody could ever write again.
func TestAVoterThatMayLeaveIsNotNeededAnyMore(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(_ int, cfg *config.Config) { cfg.Standbys, cfg.Pace, cfg.ReplaceAfter = 1, config.LAN, time.Hour })
		defer c.Stop()
		c.Net.SetAll(memnet.Rule{Delay: time.Millisecond})
		lead := c.Leader()
		v := lead.Replica()
		require.Eventually(t, func() bool { return caughtUpLearners(v) == 1 }, time.Minute, time.Second)
		var voters []*enginetest.Node
		for _, n := range c.Others(lead) {
			if n.Replica() != nil && n.Replica().Votes() {
				voters = append(voters, n)
			}
		}
		dead, leaves := voters[0], voters[1]
		dead.Kill()
		for said := corevoters.HandingOver; said != corevoters.Released; time.Sleep(100 * time.Microsecond) {
			from := transport.Peer{Name: leaves.Config.Name, Boot: leaves.Config.Boot}
			req := append(voter.AppendIDRequest(v.Hash(), leaves.Replica().ID()), byte(voter.LeaveDrained))
			b, err := lead.Server().AnswerDepart(t.Context(), from, req)
			require.NoError(t, err)
			said = corevoters.Verdict(b[0])
			require.NotContains(t, []corevoters.Verdict{corevoters.Kept, corevoters.KeptQuorum}, said)
		}
		leaves.Kill()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		require.NoError(t, lead.Put(ctx, "k", "v"))
	})
}

// A large state takes longer to come than a dead voter is waited for. Each newcomer that is invited
// meanwhile would need the same state, until all nodes of the cluster are sent it.
func TestNobodyElseIsInvitedWhileAStandbyIsSentTheState(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 6, enginetest.ShortLog, func(i int, cfg *config.Config) {
			if cfg.Standbys, cfg.Pace, cfg.ReplaceAfter, cfg.Expect = 1, config.LAN, 10*time.Second, 3; i < 3 {
				return
			}
			cfg.Expect, cfg.NonVoter = 0, true
		})
		defer c.Stop()
		ctx, cancel := enginetest.Within(10 * time.Minute)
		defer cancel()
		lead := c.Leader()
		v := lead.Replica()
		for first := uint64(0); first < 100; first, _ = v.Log().FirstIndex() {
			require.NoError(t, lead.Put(ctx, "k", string(make([]byte, 16<<10))))
		}
		for _, n := range c.Nodes[3:] {
			n.Stop()
			n.FS.Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, "incoming.tmp") {
					time.Sleep(20 * time.Second)
				}
				return nil
			})
			defer n.FS.Fault(nil)
			n.Config.NonVoter = false
			n.Start()
		}
		time.Sleep(40 * time.Second)
		require.Len(t, v.Members().All, 4)
		require.Zero(t, caughtUpLearners(v), "vacuous: it has come")
	})
}
