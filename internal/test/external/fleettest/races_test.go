package fleettest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

func (f *fleet) roles(standbys int) (voters, rest []*pod) {
	var s node.Status
	require.Eventually(f.t, func() bool {
		s, _ = f.pods[0].process.Load().Status(f.t.Context())
		return len(s.Standbys) == standbys
	}, time.Minute, time.Second)
	for _, p := range f.voting() {
		if slices.Contains(s.Voters, p.name) {
			voters = append(voters, p)
		} else {
			rest = append(rest, p)
		}
	}
	return voters, rest
}

// slowMount makes a listing take 19 s and a read 3 s while slow is set.
type slowMount struct {
	backup.Store
	slow *atomic.Bool
}

func (s slowMount) List(ctx context.Context, folder string) ([]backup.Object, error) {
	if s.slow.Load() {
		sleep(ctx, 19*time.Second)
	}
	return s.Store.List(ctx, folder)
}

func (s slowMount) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.slow.Load() {
		sleep(ctx, 3*time.Second)
	}
	return s.Store.Get(ctx, name)
}

// One survivor's mount is slow while the cluster re-forms. Its listing returns afterwards.
func TestASlowListingDoesNotStopTheReformedCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var slow atomic.Bool
	simulate(t, 1, setup{idle: true, size: 5, list: fullJoin, store: true, configure: func(cfg *node.Config) {
		if cfg.Name == "p5" {
			cfg.Backups.Store = slowMount{cfg.Backups.Store, &slow}
		}
	}}, func(f *fleet) {
		f.serving(f.start(f.newSpecs(5, false)...)...)
		voters, standbys := f.roles(2)
		f.write(voters[0], "before")
		time.Sleep(12 * time.Second)
		slow.Store(true)
		time.Sleep(3100 * time.Millisecond)
		f.stop(sigkill, voters...)
		f.start(specsOf(voters...)...)
		f.requireValue("before", standbys[0])
		f.journal.event("re-formed")
		time.Sleep(15 * time.Second)
		require.False(f.t, f.logged("this node stops"), "the only cluster has stopped itself")
	})
}

type slowClaims struct {
	backup.Store
	delay *atomic.Int64
}

func (s slowClaims) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if strings.HasSuffix(name, ".claim") && strings.Contains(name, "00000002-") {
		sleep(ctx, time.Duration(s.delay.Swap(0)))
	}
	if strings.HasSuffix(name, ".backup") && strings.Contains(name, "00000002-") {
		sleep(ctx, 3*time.Second) // a large state
	}
	return s.Store.Put(ctx, name, r, size)
}

// Both sides of a partition are reset. The store has no conditional writes, and one PUT is slow.
func TestStrictSiblingsNeverServeTogether(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	delays := map[string]*atomic.Int64{"p1": {}, "p2": {}, "p3": {}}
	simulate(t, 1, setup{idle: true, size: 3, list: service, store: true, strict: true, configure: func(cfg *node.Config) {
		cfg.Backups.Store = slowClaims{cfg.Backups.Store, delays[cfg.Name]}
	}}, func(f *fleet) {
		pods := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(pods[0], "before")
		time.Sleep(10 * time.Second)
		delays["p1"].Store(int64(1500 * time.Millisecond))
		delays["p2"].Store(int64(2000 * time.Millisecond))
		f.net.Partition([]string{pods[0].addr}, []string{pods[1].addr})
		f.stop(sigkill, pods[2])
		time.Sleep(13 * time.Second)
		for _, p := range pods[:2] {
			go func() { f.journal.event("reset: %v", p.process.Load().Admin().ResetVoters(f.within(time.Minute))) }()
		}
		time.Sleep(40 * time.Second)
		a, errA := pods[0].process.Load().Mutex("m").Lock(f.within(10 * time.Second))
		b, errB := pods[1].process.Load().Mutex("m").Lock(f.within(10 * time.Second))
		f.journal.event("locks: %v, %v", errA, errB)
		if errA == nil && errB == nil {
			require.False(f.t, a.Valid() && b.Valid(), "two holders, tokens %d and %d", a.Token(), b.Token())
		}
	})
}

// The worker is listed, and has a longer SessionTTL than the voters.
func TestABootstrapOutwaitsTheLeaseOfAListedNonVoter(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, nonVoters: 1, list: fullJoin, configure: func(cfg *node.Config) {
		if cfg.NonVoter {
			cfg.SessionTTL = 45 * time.Second
		}
	}}, func(f *fleet) {
		pods := f.serving(f.start(append(f.newSpecs(3, false), f.newSpecs(1, true)...)...)...)
		first := f.hold(pods[3])
		f.stop(sigterm, pods[:3]...)
		f.hold(f.serving(f.start(specsOf(pods[:3]...)...)...)[0])
		require.False(f.t, first.Valid(), "two holders")
	})
}

// The only copy is cut off, the others re-form empty after a reset, and the network heals.
func TestAnEmptyReformingDoesNotDisplaceTheOnlyCopy(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(testsize.Pick(2, 4)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, setup{idle: true, size: 3, list: service}, func(f *fleet) {
				pods := f.serving(f.start(f.newSpecs(3, false)...)...)
				f.write(pods[2], "history")
				time.Sleep(time.Minute)
				f.stop(sigkill, pods[:2]...)
				fresh := f.start(specsOf(pods[:2]...)...)
				time.Sleep(2 * time.Second)
				f.net.Partition(addrsOf(specsOf(fresh...)...), []string{pods[2].addr})
				time.Sleep(20 * time.Second)
				require.NoError(f.t, fresh[0].process.Load().Admin().ResetVoters(f.within(time.Minute)))
				f.requireValue("", fresh...)
				time.Sleep(time.Duration(seed) * 1300 * time.Millisecond)
				f.net.Heal()
				time.Sleep(40 * time.Second)
				require.Positive(f.t, f.report(pods[2]).OtherClusterNodes)
				for range 50 { // the new group's log becomes the longer one
					f.write(fresh[0], "newcomer")
				}
				f.rescue()
				f.requireValue("history", f.pods...)
			})
		})
	}
}

// Two greens start together on a store without conditional writes. The loser's claim arrives late, and the loser is stopped.
func TestALosersClaimDoesNotStopTheWinner(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(testsize.Pick(2, 4)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var delay atomic.Int64
			delay.Store(int64(5 * time.Second))
			simulate(t, seed, setup{idle: true, size: 1, list: service, store: true, configure: func(cfg *node.Config) {
				if cfg.FoundAlone = true; cfg.Name == "p2" {
					cfg.Backups.Store = lateClaim{slowClaims{cfg.Backups.Store, &delay}, new(atomic.Bool)}
				}
			}}, func(f *fleet) {
				first := f.serving(f.start(f.newSpecs(1, false)...)...)
				f.write(first[0], "history")
				f.stop(sigterm, first...)
				f.seeds = &seedList{}
				f.start(f.newSpecs(1, false)...)
				time.Sleep(time.Second)
				f.seeds = &seedList{}
				winner := f.serving(f.start(f.newSpecs(1, false)...)...)
				f.write(winner[0], "acknowledged")
				time.Sleep(30 * time.Second)
				require.False(f.t, f.logged("this node stops"), "the only serving cluster has stopped itself")
			})
		})
	}
}

// lateClaim loses the store after its write of a claim.
type lateClaim struct {
	slowClaims
	lost *atomic.Bool
}

func (s lateClaim) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	defer s.lost.Store(true)
	return s.slowClaims.Put(ctx, name, r, size)
}

func (s lateClaim) List(ctx context.Context, folder string) ([]backup.Object, error) {
	if s.lost.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	return s.slowClaims.List(ctx, folder)
}

// The clusters have similar ages, and only a follower of the first is listed by the second.
func TestOneWayContactMakesOneClusterGiveWay(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(testsize.Pick(2, 6)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, setup{idle: true, size: 3, list: service}, func(f *fleet) {
				a := f.serving(f.start(f.newSpecs(3, false)...)...)
				time.Sleep(5 * time.Second)
				f.seeds = &seedList{}
				f.serving(f.start(f.newSpecs(3, false)...)...)
				time.Sleep(5 * time.Second)
				leaders := f.leader()
				f.seeds.set(a[slices.IndexFunc(a, func(p *pod) bool { return !slices.Contains(leaders, p) })].addr, true)
				require.Eventually(f.t, func() bool { return f.logged("this node stops") }, mergeTime, time.Second, "both clusters still serve")
			})
		})
	}
}
