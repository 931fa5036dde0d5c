package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// startWith starts every replica with changed settings.
func (c *cluster) startWith(change func(*Config)) {
	c.configure = change
	for _, h := range c.hosts {
		h.halt()
		h.start()
	}
}

func (c *cluster) awaitRules(rules uint64) {
	c.tb.Helper()
	c.await(fmt.Sprint("all follow rules ", rules), func() bool {
		return !slices.ContainsFunc(c.running(), func(h *host) bool { return h.Status().Rules != rules })
	})
}

// asFirstBuild makes a replica look like a build that has only the first rules.
func asFirstBuild(_ string, f mesh.Frame) []mesh.Frame {
	if f.Kind == kindBuild {
		return nil
	}
	return []mesh.Frame{f}
}

func TestTheRulesRiseOnlyWhenEveryReplicaIsUpgraded(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	c := planCluster(t, 4, 0)
	last := c.hosts[3]
	last.tamper(asFirstBuild)
	c.startWith(func(cfg *Config) { cfg.FinalizeAfter = -1 })
	client := c.dial("alice")
	hold, err := client.Mutex("m").Lock(c.context())
	require.NoError(t, err)
	c.level(c.hosts...)
	c.startWith(func(cfg *Config) { cfg.FinalizeAfter = time.Millisecond })
	warned := c.log.Count("a build with different rules")
	c.await("they name the old build", func() bool { return c.log.Count("a build with different rules") > warned })
	c.grow(client, 2)
	require.Nil(t, c.hosts[0].consent.Load())
	require.EqualValues(t, server.FirstRules, last.Status().Rules)

	last.halt()
	last.rewrite.Store(nil)
	last.start()
	c.awaitRules(server.NewestRules)
	c.startWith(nil) // replays the upgrade
	require.NoError(t, hold.Unlock(c.context()))

	last.tamper(asFirstBuild)
	c.level(last)
	last.halt()
	last.start()
	c.await("they refuse it", func() bool { return c.log.Count("lacks the cluster's rules") > 0 })
}

func TestABuildStopsAtRulesThatItLacksAndSaysSo(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 0)
	c.awaitRules(server.NewestRules)
	var consents [][]byte
	for _, h := range c.hosts {
		consents = append(consents, h.server.Consent(server.NewestRules+1))
	}
	require.NoError(t, c.hosts[0].Submit(c.hosts[0].server.Upgrade(server.NewestRules+1, consents)))
	stopped := func(h *host) bool { return h.Err() != nil }
	c.await("one stops", func() bool { return slices.ContainsFunc(c.hosts, stopped) })
	h := c.hosts[slices.IndexFunc(c.hosts, stopped)]
	require.ErrorIs(t, h.Err(), ErrNewerRules)
	for _, h := range c.hosts {
		require.NoError(t, h.Close())
		h.Engine = nil
	}
	require.ErrorIs(t, h.launch(c.charter), ErrNewerRules)
}

func TestAStallOfConnectedReplicasAndADifferentStateAreReported(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	c := planCluster(t, 4, 3)
	c.startWith(func(cfg *Config) { cfg.Timeout = 60 * time.Millisecond })
	h, client := c.hosts[0], c.dial("alice")
	c.grow(client, 3)
	c.level(c.hosts...)
	require.Empty(t, h.Status().Diverged)
	for _, o := range c.hosts {
		o.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
			if f.Kind == dataChannel {
				return nil
			}
			if f.Kind == kindBuild && o == c.hosts[3] {
				f.Body[16]++
			}
			return []mesh.Frame{f}
		})
	}
	ctx, done, before := c.context(), make(chan error, 1), h.Status().ViewChanges
	go func() { _, err := client.KV("").Put(ctx, "k", nil); done <- err }()
	c.await("it warns", func() bool {
		s := h.Status()
		return s.Stalled && s.Pending > 0 && s.Round > 0 && s.ViewChanges > before && c.log.Count("the cluster is stalled") > 0 && len(s.Diverged) > 0 && c.log.Count("a different state") > 0
	})
	report, err := Inquire(ctx, h.Replica, c.hosts[1].private)
	require.NoError(t, err)
	require.Contains(t, report.Problem, "for a block")
	require.Equal(t, []string{"r3"}, report.Diverged)
	_, stranger := newKey()
	_, err = Inquire(ctx, h.Replica, stranger)
	require.Error(t, err)

	for _, o := range c.hosts {
		o.rewrite.Store(nil)
	}
	require.NoError(t, <-done)
	c.await("it is ready", func() bool { return h.Status().Problem == "" && c.log.Count("decides blocks again") > 0 })
}

func TestANewClusterContinuesAnExportWithHigherTokens(t *testing.T) {
	t.Parallel()
	old := newCluster(t, 4, 5)
	ctx, client := old.context(), old.dial("alice")
	_, err := client.KV("").Put(ctx, "k", []byte("v"), kv.TTL(time.Hour))
	require.NoError(t, err)
	_, err = client.Counter("n").Add(ctx, 41)
	require.NoError(t, err)
	_, err = client.Mutex("held").Lock(ctx)
	require.NoError(t, err)
	height := uint64(old.top()) + 1
	old.grow(client, 1)
	later, err := client.Mutex("later").Lock(ctx)
	require.NoError(t, err)
	require.NoError(t, client.Close())
	old.level(old.hosts...)

	_, err = Export(ctx, old.hosts[0].path, 0)
	require.ErrorIs(t, err, datadir.ErrInUse)
	var file []byte
	states := map[[32]byte]bool{}
	for _, h := range old.hosts {
		h.halt()
		file, err = Export(ctx, h.path, height)
		require.NoError(t, err)
		info, _, err := DecodeExport(file)
		require.NoError(t, err)
		states[info.State] = true
	}
	require.Len(t, states, 1)
	_, err = Export(ctx, old.hosts[0].path, 1000)
	require.ErrorContains(t, err, "is not stored")
	_, _, err = DecodeExport(file[:len(file)-1])
	require.ErrorIs(t, err, ErrExport)

	c := planCluster(t, 4, 0)
	c.configure = func(cfg *Config) { cfg.Import = file }
	require.ErrorContains(t, c.hosts[0].launch(c.charter), "the old cluster's name")
	c.charter.Name = "second"
	c.startWith(c.configure)
	c.awaitRules(server.NewestRules)
	c.startWith(nil)
	client = c.dial("bob")
	entry, err := client.KV("").Get(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, "v", string(entry.Value))
	sum, err := client.Counter("n").Add(ctx, 1)
	require.NoError(t, err)
	require.EqualValues(t, 42, sum)
	for _, name := range []string{"held", "later"} {
		hold, err := client.Mutex(name).TryLock(ctx)
		require.NoError(t, err)
		require.Greater(t, hold.Token(), later.Token())
	}
}
