package fleettest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// These tests steer pods into one situation each, without the checker of the schedules.

func (f *fleet) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(f.t.Context(), d)
	f.t.Cleanup(cancel)
	return ctx
}

func (f *fleet) serving(pods ...*pod) []*pod {
	f.t.Helper()
	for _, p := range pods {
		require.Eventually(f.t, func() bool { return p.ready() == nil }, 90*time.Second, 100*time.Millisecond, "%v: %v", p, p.ready())
	}
	return pods
}

func (f *fleet) write(p *pod, value string) {
	f.t.Helper()
	_, err := p.process.Load().KV("").Put(f.within(time.Minute), "k", []byte(value))
	require.NoError(f.t, err)
}

func (f *fleet) requireValue(want string, pods ...*pod) {
	f.t.Helper()
	for _, p := range f.serving(pods...) {
		e, err := p.process.Load().KV("").Get(f.within(time.Minute), "k")
		if !errors.Is(err, kv.ErrNotFound) {
			require.NoError(f.t, err)
		}
		require.Equal(f.t, want, string(e.Value), p.name)
	}
}

func (f *fleet) hold(p *pod) *lock.Hold {
	f.t.Helper()
	h, err := p.process.Load().Mutex("m").Lock(f.within(time.Minute))
	require.NoError(f.t, err)
	return h
}

// requireSuperseded checks that the processes end within 30 s of what contact does.
func (f *fleet) requireSuperseded(pods []*pod, contact func()) {
	f.t.Helper()
	var processes []*process
	for _, p := range pods {
		processes = append(processes, p.process.Load())
	}
	contact()
	deadline := f.within(30 * time.Second)
	for _, proc := range processes {
		select {
		case <-proc.exited:
		case <-deadline.Done():
			f.t.Fatalf("%v still runs", proc.pod)
		}
		require.ErrorIs(f.t, proc.err, node.ErrSuperseded)
		require.ErrorIs(f.t, proc.Ready(deadline), node.ErrSuperseded)
		require.False(f.t, proc.live())
	}
}

func (f *fleet) logged(text string) bool {
	_, log := f.journal.read()
	return strings.Contains(log, text)
}

func addrsOf(specs ...podSpec) (addrs []string) {
	for _, s := range specs {
		addrs = append(addrs, s.addr)
	}
	return addrs
}

func specsOf(pods ...*pod) (specs []podSpec) {
	for _, p := range pods {
		specs = append(specs, p.podSpec)
	}
	return specs
}

// partialFleet starts five pods, of which Join names the first three, and writes a value.
func partialFleet(t *testing.T, store bool, test func(f *fleet, listed, unlisted []*pod)) {
	t.Helper()
	simulate(t, 1, setup{idle: true, size: 3, list: service, store: store, configure: func(cfg *node.Config) {
		cfg.Discover, cfg.Join = nil, []string{address(0), address(1), address(2)}
	}}, func(f *fleet) {
		listed := f.serving(f.start(f.newSpecs(3, false)...)...)
		unlisted := f.serving(f.start(f.newSpecs(2, false)...)...)
		f.write(listed[0], "history")
		require.Eventually(f.t, func() bool {
			status, _ := listed[0].process.Load().Status(f.t.Context())
			return len(status.Standbys) == len(unlisted)
		}, time.Minute, time.Second)
		time.Sleep(time.Second)
		test(f, listed, unlisted)
	})
}

func TestUnlistedMembersReachSeedsThatHaveRestarted(t *testing.T) {
	testsize.Medium(t)
	for _, signal := range []stopSignal{sigterm, sigkill} {
		t.Run(string(signal), func(t *testing.T) {
			t.Parallel()
			partialFleet(t, false, func(f *fleet, listed, _ []*pod) {
				f.stop(signal, listed...)
				time.Sleep(time.Second)
				f.start(specsOf(listed...)...)
				f.requireValue("history", f.pods...)
				require.False(f.t, f.logged("another cluster"))
			})
		})
	}
}

func TestAnEmptyNewcomerGivesWayToTheHistoryAndSavesItsState(t *testing.T) {
	testsize.Large(t)
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	partialFleet(t, false, func(f *fleet, listed, unlisted []*pod) {
		newcomers := f.restartApart(sigterm, listed, unlisted)
		h := f.hold(newcomers[1])
		f.requireSuperseded(newcomers, f.net.Heal)
		require.False(f.t, h.Valid())
		f.requireValue("history", f.pods...)
	})
	saved, err := filepath.Glob(filepath.Join(temp, "clatter-conflict-*.backup"))
	require.NoError(t, err)
	require.Len(t, saved, 3)
	data, err := os.ReadFile(saved[0])
	require.NoError(t, err)
	require.Contains(t, string(data), "newcomer")
}

// restartApart restarts the listed pods where they cannot reach the others, and writes to their new cluster.
func (f *fleet) restartApart(signal stopSignal, listed, unlisted []*pod) []*pod {
	f.stop(signal, listed...)
	f.net.Partition(addresses(listed), addresses(unlisted))
	newcomers := f.serving(f.start(specsOf(listed...)...)...)
	f.write(newcomers[0], "newcomer")
	return newcomers
}

func (f *fleet) report(p *pod) node.Report {
	report, _ := p.process.Load().Admin().Report(f.within(time.Second)) // it has the local part also without a quorum
	return report
}

func TestANewcomerAndAStateWithoutAQuorumBothStayUntilAnOperatorChooses(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	partialFleet(t, false, func(f *fleet, listed, unlisted []*pod) {
		newcomers := f.restartApart(sigkill, listed, unlisted)
		f.net.Heal()
		time.Sleep(mergeTime)
		f.requireValue("newcomer", newcomers...)
		require.Positive(f.t, f.report(unlisted[0]).OtherClusterNodes)
		f.stop(sigterm, unlisted[1])
		require.True(f.t, f.logged("clatter-conflict-"), "a replica that is stopped saves its state")
		f.rescue()
		f.requireValue("history", f.pods...)
	})
}

func TestNodesThatGaveWayJoinAClusterThatTheirSeedsDoNotList(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service}, func(f *fleet) {
		old := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(old[0], "history")
		time.Sleep(20 * time.Second)
		f.seeds = &seedList{}
		young := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.requireSuperseded(young, func() { f.seeds.set(old[1].addr, true) })
		f.seeds.set(old[1].addr, false)
		f.requireValue("history", young...)
	})
}

// The only copy of the history cannot re-form while a newcomer, which has no quorum either, has one of its addresses.
func TestANewcomerWithoutALeaderMakesRoomForTheHistory(t *testing.T) {
	testsize.Large(t)
	t.Setenv("TMPDIR", t.TempDir())
	simulate(t, 1, setup{idle: true, size: 3, list: service, configure: func(cfg *node.Config) {
		cfg.Discover, cfg.Join, cfg.FoundAlone = nil, []string{address(0), address(1), address(2)}, true
	}}, func(f *fleet) {
		first := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(first[2], "history")
		time.Sleep(time.Minute)
		specs := append(specsOf(first[:2]...), f.newSpecs(1, false)...)
		f.net.Partition(addrsOf(specs...), []string{first[2].addr})
		f.stop(sigkill, first[:2]...)
		newcomers := f.serving(f.start(specs...)...)
		f.stop(sigkill, newcomers[1:]...)
		time.Sleep(15 * time.Second)
		f.requireSuperseded(newcomers[:1], f.net.Heal)
		f.requireValue("history", append(f.start(specs[1]), first[2], newcomers[0])...)
	})
}

func TestFoundAloneWaitsALeaseForASilentSeed(t *testing.T) {
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, configure: func(cfg *node.Config) { cfg.FoundAlone = true }}, func(f *fleet) {
		f.seeds.set(address(9), true)
		began := time.Now()
		pods := f.start(f.newSpecs(3, false)...)
		require.ErrorContains(f.t, pods[0].ready(), address(9))
		f.serving(pods...)
		require.Greater(f.t, time.Since(began), sessionTTL+sessionTTL/10)
		require.True(f.t, f.logged("not every seed has answered"))
	})
}

func TestABootstrapOutwaitsANonVoterThatHasOutlivedItsCluster(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service}, func(f *fleet) {
		voters := f.serving(f.start(f.newSpecs(3, false)...)...)
		worker := f.serving(f.start(f.newSpecs(1, true)...)...)
		first := f.hold(worker[0])
		f.requireSuperseded(worker, func() {
			f.stop(sigterm, voters...)
			f.hold(f.serving(f.start(specsOf(voters...)...)...)[0])
			require.False(f.t, first.Valid())
		})
		f.serving(worker...)
	})
}

// blueGreen runs blue, and starts green with a list of its own on the same store.
func blueGreen(t *testing.T, test func(f *fleet, blue, green []*pod)) {
	t.Helper()
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, store: true, clocks: true}, func(f *fleet) {
		blue := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(blue[0], "blue")
		time.Sleep(2 * backupInterval)
		f.seeds = &seedList{}
		test(f, blue, f.start(f.newSpecs(3, false)...))
	})
}

func (f *fleet) cutFromStore(d time.Duration, pods ...*pod) {
	f.bucket.inject(storeFault{failure: fails, addrs: addrsOf(specsOf(pods...)...), until: time.Now().Add(d)})
}

func TestGreenWaitsWhileBlueShowsThatItRuns(t *testing.T) {
	for name, fault := range map[string]func(f *fleet, blue, green []*pod){
		"through the network": func(f *fleet, blue, _ []*pod) { f.cutFromStore(time.Minute, blue...) },
		"through a follower's mount": func(f *fleet, blue, green []*pod) {
			f.net.Partition(addrsOf(specsOf(blue...)...), addrsOf(specsOf(green...)...))
			status, err := blue[0].process.Load().Status(f.t.Context())
			require.NoError(f.t, err)
			f.cutFromStore(time.Minute, blue[slices.IndexFunc(blue, func(p *pod) bool { return p.name == status.Leader })])
		},
	} {
		t.Run(name, func(t *testing.T) {
			blueGreen(t, func(f *fleet, blue, green []*pod) {
				fault(f, blue, green)
				time.Sleep(40 * time.Second)
				require.Error(f.t, green[0].ready())
				require.NoError(f.t, blue[0].ready())
			})
		})
	}
}

func TestBlueGivesWayToALaterGenerationInTheStore(t *testing.T) {
	blueGreen(t, func(f *fleet, blue, green []*pod) {
		f.net.Partition(addrsOf(specsOf(blue...)...), addrsOf(specsOf(green...)...))
		const outage = 40 * time.Second
		f.cutFromStore(outage, blue...)
		over, first := time.After(outage), f.hold(blue[0])
		f.requireValue("blue", green...)
		require.Greater(f.t, f.hold(green[0]).Token(), first.Token())
		f.requireSuperseded(blue, func() { <-over })
		require.False(f.t, first.Valid())
		require.True(f.t, f.logged("/conflict-"))
		f.serving(green...)
	})
}

func TestVotersThatReturnAfterAResetGiveWay(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service}, func(f *fleet) {
		pods := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(pods[2], "before")
		time.Sleep(time.Second)
		f.net.Partition(addrsOf(specsOf(pods[:2]...)...), addrsOf(pods[2].podSpec))
		time.Sleep(15 * time.Second)
		require.NoError(f.t, pods[2].process.Load().Admin().ResetVoters(f.within(time.Minute)))
		f.write(pods[2], "after")
		f.write(pods[0], "lost")
		f.requireSuperseded(pods[:2], f.net.Heal)
		f.requireValue("after", pods...)
	})
}

func TestClustersWithDirectoriesStayAndReportEachOther(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	dir := t.TempDir()
	simulate(t, 1, setup{idle: true, size: 1, list: service, configure: func(cfg *node.Config) {
		cfg.Dir, cfg.Expect, cfg.FoundAlone = filepath.Join(dir, cfg.Name), 1, true
	}}, func(f *fleet) {
		f.net.Partition([]string{address(0)}, []string{address(1)})
		pods := f.serving(f.start(f.newSpecs(2, false)...)...)
		f.write(pods[0], "a")
		f.write(pods[1], "b")
		f.net.Heal()
		time.Sleep(40 * time.Second)
		f.requireValue("a", pods[0])
		f.requireValue("b", pods[1])
		report, err := pods[0].process.Load().Admin().Report(f.within(time.Minute))
		require.NoError(f.t, err)
		require.Equal(f.t, 1, report.OtherClusterNodes)
		require.False(f.t, f.logged("superseded"))
	})
}

func TestAClusterWithADirectoryKeepsItsAgeThroughARestart(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	dir := t.TempDir()
	simulate(t, 1, setup{idle: true, size: 1, list: service, configure: func(cfg *node.Config) {
		if cfg.Expect, cfg.FoundAlone = 1, true; cfg.Name == "p1" {
			cfg.Dir = dir
		}
	}}, func(f *fleet) {
		f.net.Partition([]string{address(0)}, []string{address(1)})
		old := f.serving(f.start(f.newSpecs(1, false)...)...)
		time.Sleep(time.Minute)
		f.write(old[0], "history")
		f.stop(sigterm, old...)
		newcomer := f.serving(f.start(f.newSpecs(1, false)...)...)
		f.serving(f.start(specsOf(old...)...)...)
		f.requireSuperseded(newcomer, f.net.Heal)
		f.requireValue("history", f.pods...)
	})
}
