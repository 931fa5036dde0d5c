package crashtest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func named(name string) scenario {
	return scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })]
}

func TestCrashesAtVaryingTimesEnd(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, most := range map[string]int{
		"1 at 30s, endless": 7, "2 at 30s, endless": 12, "1 at 10m, hour": 7, "memory 2/4, 2m": 5, "memory 2/4, hour": 8,
	} {
		s := named(name)
		s.varying = true
		for seed := range uint64(seeds) {
			o := s.run(version.Newest, 1, seed)
			require.LessOrEqual(t, o.crashes, most, "%s, seed %d", name, seed)
			require.Zero(t, o.dead, "%s, seed %d", name, seed)
			require.Zero(t, o.stuck, "%s, seed %d", name, seed)
		}
	}
}

func TestACrashingTaskThatHasSurvivedAProbationStillDies(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	// The restarts make its first long probation shorter than its time to a crash.
	s := scenario{workers: 8, jobs: beside(1, 3*minute, 8, endless), restarts: every(40, 4)}
	for _, nodes := range []int{1, 3} {
		for seed := range uint64(seeds) {
			o := s.run(version.Newest, nodes, seed)
			require.LessOrEqual(t, o.crashes, 7, "%d nodes, seed %d", nodes, seed)
			require.Zero(t, o.stuck, "%d nodes, seed %d", nodes, seed)
			require.Zero(t, o.dead, "%d nodes, seed %d", nodes, seed)
		}
	}
}

func TestAPartitionDoesNotUndoASurvivedProbation(t *testing.T) {
	t.Parallel()
	s := scenario{workers: 8, jobs: healthy(2, endless), restarts: every(40, 4, 600, 1200), partitions: []int{960}}
	require.Zero(t, s.run(version.Newest, 1, 0).dead)
}

func TestARestartFromASnapshotChangesNoProbation(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, name := range []string{"1 at 30s, fair keys", "2 at 30s, endless", "memory 1/4, 2m", "memory 3/8, 2 queues", "4 restarts, 1 part."} {
		s := named(name)
		s.onStart = func(f *fleet) {
			restored := machine.New()
			require.NoError(t, restored.Restore(f.m.Encode()))
			f.m = restored
		}
		for seed := range uint64(2) {
			require.Equal(t, named(name).run(version.Newest, 3, seed), s.run(version.Newest, 3, seed), name)
		}
	}
}

func TestFinalizingAtAnyPointOfACrashLoopEndsIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, name := range []string{"memory 2/4, 2m", "1 at 30s, half idle"} {
		for from := uint64(version.Fourth); from < version.Newest; from++ {
			// Version 5 has forgotten the losses of the tasks that it has cleared, so its next victim may still die.
			unfinalized := named(name).run(from, 1, 0)
			for finalizeAt := range 30 {
				s, starts, before := named(name), 0, outcome{}
				s.onStart = func(f *fleet) {
					if starts <= finalizeAt {
						before = f.outcome
					}
					if starts == finalizeAt {
						f.apply(nil, command.OpVersion, &command.SetVersion{To: version.Newest})
					}
					starts++
				}
				o := s.run(from, 1, 0)
				if starts <= finalizeAt {
					break
				}
				require.LessOrEqual(t, o.crashes-before.crashes, 7, "%s, from version %d at start %d", name, from, finalizeAt)
				require.LessOrEqual(t, o.dead, unfinalized.dead, "%s, from version %d at start %d", name, from, finalizeAt)
				require.Zero(t, o.stuck)
			}
		}
	}
}

func (f *fleet) lostTogether() uint64 {
	var stats command.QueueStats
	must(command.Decode(f.m.Query(&command.Query{Kind: command.QueryStats, Name: f.names[0]}).Body, &stats))
	return stats.LostTogether
}

func TestTasksAreReportedFromTheirThirdSharedLossAtEveryVersion(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	loop := scenario{workers: 4, jobs: heavy(12, 2*minute), fits: 2, warmUp: 2}
	alone := scenario{workers: 1, jobs: beside(1, 1, 4, 20)}
	for v := uint64(version.First); v <= version.Newest; v++ {
		firstReport := func(s scenario) (crashes int) {
			crashes = -1
			s.onStart = func(f *fleet) {
				if crashes < 0 && f.lostTogether() > 0 {
					crashes = f.crashes
				}
			}
			s.run(v, 1, 0)
			return crashes
		}
		require.Equal(t, 3, firstReport(loop), "version %d", v)
		for _, innocent := range []scenario{alone, named("2 restarts, hour"), named("6 partitions")} {
			require.Equal(t, -1, firstReport(innocent), "%s at version %d", innocent.name, v)
		}
	}
}

func TestDeathsEndTheReportOnlyIfTheyEndTheCrashes(t *testing.T) {
	t.Parallel()
	checked := 0
	loop := scenario{workers: 4, jobs: heavy(30, 2*minute), fits: 2, warmUp: minute, onStart: func(f *fleet) {
		if f.dead > 1 && f.now < hour { // older deaths do not count
			checked++
			require.Positive(t, f.lostTogether(), "after %d crashes", f.crashes)
		}
	}}
	loop.run(version.Newest, 1, 0)
	require.Greater(t, checked, 10)

	culprit, last := named("1 at 30s, endless"), uint64(0)
	culprit.onStart = func(f *fleet) { last = f.lostTogether() }
	culprit.run(version.Newest, 1, 0)
	require.Zero(t, last)
}
