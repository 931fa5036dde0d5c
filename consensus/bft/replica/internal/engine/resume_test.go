package engine

import (
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/consensus"
	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// stallAt is a height that leaves a new cluster time to connect.
const stallAt = 6

// drop makes all replicas withhold some consensus messages.
func (c *cluster) drop(lost func(to string, m *cmtcons.Message) bool) {
	for _, h := range c.hosts {
		h.tamper(func(to string, f mesh.Frame) []mesh.Frame {
			if m := consensusMessage(f); m != nil && lost(to, m) {
				return nil
			}
			return []mesh.Frame{f}
		})
	}
}

// Three replicas of four stall at one height and lose files. The fourth never runs, so each is needed.
func TestAnUndecidedHeightSurvivesTheLossOfFiles(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	type stall struct {
		lost    func(*cmtcons.Message) bool
		reached func(datadir.Record) bool
	}
	prevoted := stall{
		func(m *cmtcons.Message) bool { return m.GetVote().GetVote().GetHeight() == stallAt },
		func(r datadir.Record) bool { return r.Step == stepPrevote },
	}
	locked := stall{
		func(m *cmtcons.Message) bool {
			v := m.GetVote().GetVote()
			return v.GetHeight() == stallAt && v.Type == cmtproto.PrecommitType && len(v.BlockID.Hash) > 0
		},
		func(r datadir.Record) bool { return r.Lock.State == datadir.Locked },
	}
	laterRound := stall{
		func(m *cmtcons.Message) bool { return m.GetBlockPart().GetHeight() == stallAt },
		func(r datadir.Record) bool { return r.Round >= 3 },
	}
	remove := func(name string) func(*testing.T, string) {
		return func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(filepath.Join(dir, name))) }
	}
	for name, test := range map[string]struct {
		stall
		replicas int
		damage   func(t *testing.T, dir string)
	}{
		"two block stores after prevotes": {prevoted, 2, remove(blocksDir)},
		"all logs with a lock":            {locked, 3, remove(walDir)},
		"all logs in a later round":       {laterRound, 3, remove(walDir)},
		"format 1 and two block stores":   {locked, 2, func(t *testing.T, dir string) { toFirstFormat(t, dir); remove(blocksDir)(t, dir) }},
		"damaged logs with a lock": {locked, 3, func(t *testing.T, dir string) {
			path := filepath.Join(dir, walDir, "wal")
			file := must(os.ReadFile(path))
			file[len(file)-1000] ^= 1
			require.NoError(t, os.WriteFile(path, file, 0o600))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := planCluster(t, 4, 0)
			hosts := c.hosts[:3]
			c.drop(func(_ string, m *cmtcons.Message) bool { return test.lost(m) })
			for _, h := range hosts {
				h.start()
			}
			c.keepBusy()
			var locks []datadir.Lock
			c.await("all stall", func() bool {
				locks = nil
				return !slices.ContainsFunc(hosts, func(h *host) bool {
					r := h.dir.Record()
					if r.Lock.State == datadir.Locked {
						locks = append(locks, r.Lock)
					}
					return r.Height != stallAt || !test.reached(r)
				})
			})
			for _, h := range hosts {
				h.halt()
			}
			for i, h := range hosts {
				if i < test.replicas {
					test.damage(t, h.path)
				}
				h.tamper(passOn)
				h.start()
			}
			c.await("the chain grows", func() bool { return c.top() > stallAt })
			c.level(hosts...)
			for _, lock := range locks {
				assert.Equal(t, lock.Block, storeID(hosts[0].currentChain().blocks.LoadBlockMeta(stallAt).BlockID.ToProto()))
			}
			assert.Zero(t, c.log.Count("voted twice"))
		})
	}
}

// keepBusy writes until the test ends, also while the cluster is stalled.
func (c *cluster) keepBusy() {
	var wg sync.WaitGroup
	c.tb.Cleanup(wg.Wait)
	ctx := c.tb.Context()
	wg.Go(func() {
		client, err := bft.Dial(ctx, c.charter, c.members["alice"], bft.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return // the test ended first
		}
		for ctx.Err() == nil {
			_, _ = client.KV("").Put(ctx, "filler", nil)
		}
		_ = client.Close()
	})
}

func TestAReplicaThatLeftACommitWithoutItsBlockFetchesIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 4, 0)
	h, chain := c.hosts[0], c.hosts[0].currentChain()
	var left, fetches atomic.Bool
	c.drop(func(to string, m *cmtcons.Message) bool { return to == h.Name && m.GetBlockPart() != nil })
	h.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
		if f.Kind == kindGetBlocks && !fetches.Load() {
			f.Body = numbers(number(f.Body, 0), -1, 0) // gets an empty answer
		}
		return []mesh.Frame{f}
	})
	c.grow(c.dial("alice"), 4)
	c.await("it waits for a block", func() bool {
		chain.withRound(func(round *cstypes.RoundState) {
			if round.Step == cstypes.RoundStepCommit && !left.Swap(true) {
				round.Step, round.ProposalBlockParts = cstypes.RoundStepPrecommit, nil // as in a later round
			}
		})
		return left.Load()
	})
	fetches.Store(true)
	c.level(h)
}

func TestStartReturnsWhenTheLogCannotBeReplayed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	c := planCluster(t, 4, 0)
	h := c.hosts[0]
	h.start()
	h.halt()
	appendToWAL(t, h.path, consensus.EndHeightMessage{})
	invalid := &cmtcons.WALMessage_TimeoutInfo{TimeoutInfo: &cmtcons.TimeoutInfo{Height: 1, Step: 99}}
	appendToWAL(t, h.path, must(consensus.WALFromProto(&cmtcons.WALMessage{Sum: invalid})))
	require.ErrorContains(t, h.launch(c.charter), "replay the write-ahead log: invalid timeout step")
	require.NoError(t, os.RemoveAll(filepath.Join(h.path, walDir)))
	h.start()
}

// No peer reminds the replica of its last vote, as after a long absence.
func TestAnOutdatedDirectorySignsNothingAtOldHeights(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 4, 0)
	client, h, backup := c.dial("alice"), c.hosts[0], t.TempDir()
	h.halt()
	require.NoError(t, os.CopyFS(backup, os.DirFS(h.path)))
	h.start()
	for _, dir := range []string{backup, t.TempDir()} {
		c.grow(client, 4)
		h.halt()
		decided := c.top()
		c.level(c.running()...)
		for _, o := range c.hosts[1:] {
			o.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
				if f.Kind == kindYourVote || f.Kind == kindBlocks { // gossip takes it through each height
					return nil
				}
				return []mesh.Frame{f}
			})
		}
		h.path = dir
		h.start()
		before := h.dir.Record()
		c.await("it has the old blocks", func() bool {
			r := h.dir.Record()
			require.True(t, r == before || r.Height > decided, "it signed at height %d of %d", r.Height, decided)
			return h.height.Load() >= decided
		})
	}
}

func TestACharterFileIsNotInForceUntilItIsAmended(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	c := newCluster(t, 4, 0)
	client, fresh := c.dial("alice"), c.newHost()
	replace := func(next *bft.Charter) { next.Replicas[3] = fresh.Replica }
	next := c.charter.Clone()
	next.Version++
	replace(&next)
	c.hosts[2].halt() // so that the replica that the file omits is needed
	for _, h := range c.hosts[:2] {
		h.halt()
		require.NoError(t, h.launch(next))
	}
	c.grow(client, 2)
	assert.Equal(t, c.charter.Hash(), c.hosts[0].Status().Charter.Hash())
	c.await("both warn", func() bool { return c.log.Count("the charter file is not in force") >= 2 })
	c.hosts[2].start()
	c.amend(client, replace)
	c.await("it is in force", func() bool { return c.hosts[0].Status().Charter.Hash() == next.Hash() })
}

// As after a power loss, all replicas stop in some step and lose their logs. Any three go on.
func TestARestartedClusterNeedsNoLogs(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 4, 0)
	c.keepBusy()
	for range *restarts / 2 {
		c.drop(func(string, *cmtcons.Message) bool { return rand.N(3) == 0 })
		time.Sleep(rand.N(time.Second))
		for _, h := range c.hosts {
			h.isolate()
		}
		goal := c.top() + 3
		for _, h := range c.hosts {
			h.halt()
			h.tamper(passOn)
			require.NoError(t, os.RemoveAll(filepath.Join(h.path, walDir)))
		}
		c.cut.Clear()
		order := rand.Perm(4)
		for _, i := range order[:3] {
			c.hosts[i].start()
		}
		c.await("three go on", func() bool { return c.top() >= goal })
		c.hosts[order[3]].start()
		c.level(c.hosts...) // which it cannot if it has decided another block
	}
	assert.Zero(t, c.log.Count("voted twice"))
}
