package fleettest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

func oneVoter(cfg *node.Config) { cfg.Voters = 1 }

// leaderLast is the order in which the only voter stops right after the last standby was replaced.
func (f *fleet) leaderLast() []*pod {
	leader := f.leader()
	return append(slices.DeleteFunc(f.voting(), func(p *pod) bool { return p == leader[0] }), leader...)
}

func TestARollingRestartKeepsTheOnlyCopy(t *testing.T) {
	testsize.Large(t)
	for _, c := range []struct {
		size      int
		configure func(*node.Config)
		standbys  stopSignal
		voter     stopSignal
		how       naming
	}{
		{2, nil, sigterm, sigkill, sameName},
		{2, nil, sigkill, sigkill, newName},
		{2, nil, sigterm, sigterm, newAddress},
		{2, oneVoter, sigterm, sigkill, newAddress},
		{3, oneVoter, sigkill, sigkill, sameName},
		{3, oneVoter, sigterm, sigkill, newName},
	} {
		t.Run(fmt.Sprintf("%d nodes, %s and %s, %s", c.size, c.standbys, c.voter, c.how), func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, setup{size: c.size, list: service, joinComplete: true, configure: c.configure}, func(f *fleet) {
				f.launch()
				pods := f.leaderLast()
				f.roll(c.standbys, c.how, pods[:c.size-1])
				f.roll(c.voter, c.how, pods[c.size-1:])
				f.settle()
			})
		})
	}
}

// The copy takes longer than Ready waits for redundancy that may never come.
func TestASecondNodeIsNotReadyWhileMegabytesAreCopied(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{size: 2, list: fullJoin, configure: oneVoter}, func(f *fleet) {
		f.launch()
		pods := f.leaderLast()
		const keys = 48
		value := make([]byte, 64<<10)
		for i := range keys {
			for j := range value {
				value[j] = byte(f.rand.Uint32())
			}
			_, err := pods[1].process.Load().KV("").Put(f.t.Context(), fmt.Sprint("large/", i), value)
			require.NoError(f.t, err)
		}
		f.wait(time.Second)
		f.net.Set(pods[1].addr, pods[0].addr, memnet.Rule{Delay: time.Millisecond, Rate: 80 << 10})
		f.roll(sigterm, newName, pods[:1])
		f.net.Set(pods[1].addr, pods[0].addr, memnet.Rule{Delay: time.Millisecond})
		f.roll(sigkill, sameName, pods[1:])
		entry, err := f.pods[0].process.Load().KV("").Get(f.t.Context(), fmt.Sprint("large/", keys-1))
		require.NoError(f.t, err)
		require.Equal(f.t, value, entry.Value)
	})
}

func TestReadyWaitsForNoCopyThatIsNotWanted(t *testing.T) {
	testsize.Medium(t)
	dir := t.TempDir()
	for name, s := range map[string]setup{
		"no standbys": {size: 2, configure: func(cfg *node.Config) { cfg.Voters, cfg.Standbys = 1, -1 }},
		"a voter with a directory": {size: 2, configure: func(cfg *node.Config) {
			if cfg.Name == "p1" {
				cfg.Dir, cfg.Expect, cfg.FoundAlone = dir, 1, true
			} else {
				cfg.Expect = 0
			}
		}},
		"a non-voter":              {size: 1, nonVoters: 1, configure: func(cfg *node.Config) { cfg.FoundAlone = true }},
		"more nodes than standbys": {size: 3, configure: func(cfg *node.Config) { cfg.Voters, cfg.Standbys = 1, 1 }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.list = service
			simulate(t, 1, s, func(f *fleet) {
				f.launch()
				_, log := f.journal.read()
				require.NotContains(f.t, log, "redundancy is missing")
			})
		})
	}
}
