package archive_test

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

func setBroken(broken bool, nodes ...mounted) {
	for _, n := range nodes {
		n.mount.broken.Store(broken)
	}
}

// answers reports whether a read or a write of n succeeds.
func (f *fleet) answers(n *node.Node) bool {
	_, writeErr := n.Counter("c").Add(f.within(50*time.Millisecond), 1)
	_, readErr := n.Counter("c").Get(f.within(50 * time.Millisecond))
	return writeErr == nil || readErr == nil
}

func TestAStrictClusterServesOnlyWhileItsClaimIsValid(t *testing.T) {
	testsize.LargeRaced(t)
	for name, dir := range map[string]string{"without disks": "", "with directories": "/data"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				f.cfg.Backups.Strict, f.cfg.Dir = true, dir
				nodes := f.launchMounted(3)
				cfg := f.cfg
				cfg.NonVoter, cfg.Backups = true, node.BackupConfig{}
				all := append(plain(nodes), f.join(nodes[0].Node, cfg))
				f.put(all[3], "before")

				setBroken(true, nodes...)
				time.Sleep(6 * time.Second)
				require.True(f, f.answers(all[3]), "a short outage of the store is not noticed")
				time.Sleep(6 * time.Second)
				for _, n := range all {
					require.False(f, f.answers(n))
				}
				for _, n := range all {
					require.ErrorContains(f, n.Ready(f.within(1500*time.Millisecond)), "the cluster is strict")
					_, err := n.KV("").Put(f.within(500*time.Millisecond), "k", nil)
					require.ErrorContains(f, err, "the cluster is strict")
					_, err = n.KV("").Get(f.within(500*time.Millisecond), "k")
					require.ErrorIs(f, err, consensus.ErrNoQuorum)
				}
				require.Regexp(f, "serves no calls until it is.*stale file handle", f.log.String())

				setBroken(false, nodes...)
				for _, n := range f.ready(all...) {
					require.Equal(f, "before", f.get(n))
				}
				time.Sleep(300 * time.Millisecond) // a follower asks its leader for the reason every 250 ms
				require.Empty(f, f.status(all[0]).Suspended)
			})
		})
	}
}

func TestAStrictLeaderThatLacksTheStoreStepsDown(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Strict = true
		nodes := f.launchMounted(3)
		setBroken(true, nodes[0])
		time.Sleep(14 * time.Second)
		require.True(f, f.answers(nodes[0].Node))

		// The new leader's confirmation is still valid, and does not count for the next.
		require.NoError(f, nodes[1].Admin().Transfer(f.within(time.Minute), nodes[0].Name()))
		for _, n := range nodes {
			require.False(f, f.answers(n.Node))
		}
	})
}

func TestTheNodesOfASuspendedClusterCanLeave(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Strict, f.cfg.SessionTTL = true, time.Minute
		nodes := f.launchMounted(3)
		_, err := nodes[1].Mutex("m").Lock(f.Context())
		require.NoError(f, err)
		f.put(nodes[0].Node, "last")
		setBroken(true, nodes...)
		time.Sleep(12 * time.Second)
		f.leave(nodes[1].Node)
		require.NotEmpty(f, f.status(nodes[0].Node).Suspended+f.status(nodes[2].Node).Suspended)
		setBroken(false, nodes...)
		f.leave(nodes[0].Node, nodes[2].Node)
		require.Contains(f, f.log.String(), "its final backup is saved")
	})
}

// cutOff separates n from the next node that is started.
func (f *fleet) cutOff(n *node.Node) {
	f.network.Partition([]string{n.Addr()}, []string{fmt.Sprintf("127.0.0.%d:7946", len(f.started)+1)})
}

func TestAStrictClusterAndItsLeasesEndBeforeItsSuccessorServes(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Strict, f.cfg.Backups.Interval, f.cfg.SessionTTL = true, time.Hour, 20*time.Second
		blue := f.launchMounted(1)[0]
		f.cutOff(blue.Node)
		setBroken(true, blue)
		green := f.launch(1)[0]
		time.Sleep(10500 * time.Millisecond) // until just before the claim runs out
		held, err := blue.Mutex("m").Lock(f.within(time.Hour))
		require.NoError(f, err)
		f.ready(green)
		require.False(f, f.answers(blue.Node))
		require.Error(f, held.Context().Err(), "two nodes may hold the lock")
		require.Regexp(f, `checking that it has stopped.* wait=37s`, f.log.String(), "15 s and the lease of 22 s")

		setBroken(false, blue)
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			require.False(f, f.answers(blue.Node))
		}
		require.True(f, f.answers(green))
	})
}

func TestASuccessorWithdrawsIfAStrictClusterReturnsDuringTheTakeover(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Strict, f.cfg.Backups.Interval, f.cfg.SessionTTL = true, time.Hour, 3*time.Second
		blue := f.launchMounted(1)[0]
		f.cutOff(blue.Node)
		setBroken(true, blue)
		returned := make(chan struct{})
		comeBack := sync.OnceFunc(func() {
			setBroken(false, blue)
			time.Sleep(2 * time.Second)
			close(returned)
		})
		f.cfg.Backups.Store = &gatedStore{f.store, ".claim", func(context.Context) error {
			comeBack()
			return nil
		}}
		green := f.launch(1)[0]
		<-returned
		for range 10 {
			require.False(f, f.answers(green))
			require.True(f, f.answers(blue.Node))
		}
	})
}

// switchedStore is one of two stores.
type switchedStore struct{ current atomic.Pointer[memStore] }

func (s *switchedStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return s.current.Load().Put(ctx, name, r, size)
}

func (s *switchedStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.current.Load().Get(ctx, name)
}

func (s *switchedStore) List(ctx context.Context, folder string) ([]backup.Object, error) {
	return s.current.Load().List(ctx, folder)
}

func (s *switchedStore) Delete(ctx context.Context, name string) error {
	return s.current.Load().Delete(ctx, name)
}

func TestAStrictClusterTakesTheStoreBackOnlyAfterANewcomerHasEnded(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Strict, f.cfg.SessionTTL = true, 3*time.Second
		var store switchedStore
		store.current.Store(&memStore{objects: map[string][]byte{}})
		f.cfg.Backups.Store = &store
		old := f.single()
		time.Sleep(20 * time.Second)
		store.current.Load().with(func() { store.current.Load().err = errStale })
		time.Sleep(12 * time.Second)

		// A newcomer finds an empty folder, and keeps it for as long as it renews its claim.
		f.cutOff(old)
		young := f.launchMounted(1)[0]
		store.current.Store(f.store)
		require.ErrorContains(f, old.Ready(f.within(20*time.Second)), "move its files away")
		setBroken(true, young)
		require.True(f, f.answers(young.Node))
		f.ready(old)
		require.False(f, f.answers(young.Node))
	})
}
