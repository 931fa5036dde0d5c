package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	discovery "github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// A fullSite is a cluster whose memory a test keeps full. Node 0 is the voter and the gateway. The
// other two run the application, with a role that has only the prefix "app".
type fullSite struct {
	*sitetest.Site
	t       *testing.T
	far     *sitetest.Site
	backups string
	running sync.WaitGroup

	exhaust bool            // fill also uses up the room of accepted work and of locks
	work    context.Context // of an accepted task
	names   int             // counts the calls of untilRefused's function, to give each a new name
}

const (
	fullSiteShards = 64
	fullSiteGroup  = "app/checkpoint/ü %" // its keys must not be taken for checkpoints
)

// newFullSite stores mib keys of 1 MiB and then sets the lowest memory limit.
func newFullSite(t *testing.T, mib int, exhaust bool) *fullSite {
	f := &fullSite{t: t, backups: t.TempDir(), exhaust: exhaust}
	t.Cleanup(f.running.Wait)
	federation := sitetest.New(t)
	f.Site = federation.Add("home", 3, 1, sitetest.Everything, nodetest.Configure(func(i int, c *node.Config) {
		c.Join, c.Expect, c.NonVoter = c.Join[:1], 1-min(i, 1), i > 0
		c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1", "n2"}, Write: []string{"app"}}}
	}))
	f.far = federation.Add("far", 1, 1, sitetest.Everything)
	federation.Settle()

	_, err := f.queue("campaigns").SubmitSlice(f.ctx(), make([][]byte, 3)) // one for each call of acceptWork
	require.NoError(t, err)
	f.acceptWork()

	value := make([]byte, kv.MaxValue)
	for i := range mib {
		_, err := f.Node(0).KV("ballast/").Put(f.ctx(), fmt.Sprint(i), value)
		require.NoError(t, err)
	}
	require.NoError(t, f.Node(0).Admin().SetLimit(f.ctx(), node.LimitMemoryBytes, 64<<20))
	f.fill(512 << 10)
	return f
}

func (f *fullSite) ctx() context.Context {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	f.t.Cleanup(cancel)
	return ctx
}

func (f *fullSite) queue(name string) *workqueue.Queue[[]byte] {
	q, err := workqueue.Open[[]byte](f.Node(0), name, workqueue.Config{})
	require.NoError(f.t, err)
	return q
}

func (f *fullSite) acceptWork() {
	r, err := f.queue("campaigns").Reserve(f.t.Context(), time.Hour)
	require.NoError(f.t, err)
	f.work = r.Context()
}

// refill takes the memory that is free, such as that of a node which has gone.
func (f *fullSite) refill() { f.fill(4 << 10) }

// fill stores tasks and keys of at most this size until they are refused.
func (f *fullSite) fill(largest int) {
	mail := f.queue("mail")
	f.untilRefused(largest, func(size int) error {
		_, err := mail.Submit(f.work, make([]byte, size))
		return err
	})
	if !f.exhaust {
		return
	}

	f.untilRefused(largest, func(size int) error {
		_, err := f.Node(0).KV("receipts/").Put(f.work, fmt.Sprint(f.names), make([]byte, size))
		return err
	})
	quota := f.Node(0).Limiter("quota", limit.Limit{Rate: 1, Per: 24 * time.Hour, Mode: limit.Strict})
	f.untilRefused(240, func(size int) error {
		_, err := quota.Allow(f.t.Context(), fmt.Sprint(f.names, strings.Repeat("k", size)), 1)
		return err
	})
}

// untilRefused calls add with ever smaller sizes until the smallest is refused, and returns the sum of those accepted.
func (f *fullSite) untilRefused(size int, add func(size int) error) (total int) {
	f.t.Helper()
	for calls := 0; size > 0; calls++ {
		require.Less(f.t, calls, 5000, "the cluster refuses nothing")
		f.names++
		if err := add(size); err != nil {
			f.requireRefusal(err)
			size /= 4
		} else {
			total += size
		}
	}
	return total
}

func (f *fullSite) requireRefusal(err error) {
	f.t.Helper()
	require.ErrorContains(f.t, err, "memory_bytes")
	require.True(f.t, errors.Is(err, consensus.ErrOverloaded) || errors.Is(err, workqueue.ErrFull), "%v", err)
}

// await keeps the cluster full until done returns true.
func (f *fullSite) await(what string, done func() bool) {
	f.t.Helper()
	for began := time.Now(); !done(); f.refill() {
		require.Less(f.t, time.Since(began), 2*time.Minute, "waiting for %s", what)
		time.Sleep(2 * time.Second)
		synctest.Wait()
	}
}

// restartVoter crashes node 0, and starts it from a snapshot of the full state, with automatic backups.
func (f *fullSite) restartVoter() {
	value := make([]byte, kv.MaxValue)
	for before, writes := f.snapshots(), 0; slices.Equal(before, f.snapshots()); writes++ {
		require.Less(f.t, writes, 200, "the voter takes no snapshot")
		_, err := f.Node(0).KV("").Put(f.ctx(), "lengthens the log", value)
		f.requireRefusal(err)
		time.Sleep(10 * time.Millisecond)
	}

	f.Crash(0)
	f.Reconfigure(0, func(c *node.Config) { c.Backups = node.BackupConfig{Store: backup.Dir(f.backups), Interval: time.Hour} })
	f.Cluster.Restart(0)
	f.acceptWork()
}

func (f *fullSite) snapshots() []string {
	names, err := f.Disk(0).List("/data/consensus/raft")
	require.NoError(f.t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".snap") })
}

func (f *fullSite) catalog(i int) *discovery.Catalog {
	c := discovery.Open(f.Node(i), discovery.Config{Logger: slog.New(slog.DiscardHandler)})
	f.t.Cleanup(func() { _ = c.Close() }) // its node may have crashed
	return c
}

// startApp registers node i as an instance of a service, and makes it a member of the shard group.
func (f *fullSite) startApp(i int) {
	_, err := f.catalog(i).Register(f.ctx(), discovery.Instance{Name: "app-orders", Addr: fmt.Sprint("127.0.0.1:", i)})
	require.NoError(f.t, err)

	g := f.group(i)
	f.running.Go(func() {
		err := g.Run(f.t.Context(), func(ctx context.Context, _ *shard.Shard) error {
			<-ctx.Done()
			return nil
		})
		if err != nil && !errors.Is(err, consensus.ErrClosed) {
			f.t.Error(err)
		}
	})
}

func (f *fullSite) group(i int) *shard.Group {
	g, err := shard.Open(f.Node(i), fullSiteGroup, shard.Config{Count: fullSiteShards})
	require.NoError(f.t, err)
	f.t.Cleanup(g.Close)
	return g
}

// awaitApps waits until this many nodes have a record of the service, and together run all shards.
func (f *fullSite) awaitApps(nodes int) {
	f.t.Helper()
	f.awaitOwners(nodes)
	f.awaitRecords("app-orders", nodes)
}

func (f *fullSite) awaitOwners(nodes int) {
	f.t.Helper()
	g := f.group(0)
	f.await(fmt.Sprint("all shards on ", nodes, " nodes"), func() bool {
		status, err := g.Status(f.ctx())
		owners := map[string]bool{}
		for _, s := range status.Shards {
			owners[s.Owner] = true
		}
		return err == nil && status.States[shard.Running] == fullSiteShards && len(owners) == nodes
	})
}

// awaitRecords counts stored keys, because lookups also list an instance for a while after its key has expired.
func (f *fullSite) awaitRecords(name string, want int) {
	f.t.Helper()
	f.await(fmt.Sprint(want, " records of ", name), func() bool {
		count := 0
		for _, err := range f.Node(0).KV(discovery.Prefix).Scan(f.ctx(), name+"/") {
			require.NoError(f.t, err)
			count++
		}
		return count == want
	})
	f.refill()
}
