//go:build linux

package citest

import (
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

func TestEveryRunHasAsManyStepsAndAllTakeTheirTurn(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "")
	r.sh("bash .ci/release-check")
	ofRelease := r.ran()
	require.ElementsMatch(t, strings.Fields(r.sh(`. .ci/steps.sh; . .ci/checks.sh; compgen -A function step_ | grep -v 'compat\|snippets' | cut -c6- | sed 's/$/:/'`)),
		ofRelease, "the steps upgrade and test include the two others")

	const runs = 20
	counts, parts := map[int]bool{}, map[string][]string{}
	for range runs {
		r.sh("bash .ci/run")
		for range 8 { // as many as a cycle has runs
			r.commit()
		}
		steps := r.ran()
		counts[len(steps)] = true
		for _, step := range steps {
			name, part, _ := strings.Cut(step, ":")
			parts[name] = append(parts[name], part)
		}
	}
	require.Len(t, counts, 1)
	for _, name := range []string{"lint", "vet", "test", "compat", "golden"} {
		require.Len(t, parts[name], runs, name)
	}
	for _, step := range ofRelease {
		name := strings.TrimSuffix(step, ":")
		if slices.Contains([]string{"upgrade", "soak", "memory", "cross"}, name) {
			continue
		}
		require.GreaterOrEqual(t, len(parts[name]), 2, name)
		if parts[name][0] != "" {
			first, err := strconv.Atoi(parts[name][0])
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(first+1), parts[name][1], name)
		}
	}
}

func TestTheTurnsMoveOnlyForANewCommitAfterAGreenRun(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_gofmt() { [ -e "$TOP/repaired" ]; }`)
	r.fails("bash .ci/run")
	failed := r.ran()

	r.commit()
	r.sh(`touch "$TOP/repaired" && bash .ci/run gofmt && CI_SAMPLE=77 bash .ci/run`)
	require.Contains(t, r.ran(), "test:77")
	for range 2 {
		r.commit()
		r.sh("git reset -q --hard HEAD~ && bash .ci/run")
		require.ElementsMatch(t, failed, r.ran())
	}

	r.commit()
	r.sh("bash .ci/run")
	require.NotSubset(t, failed, r.ran())
}

func TestAFailureWithLocalChangesReturnsAfterTheyAreCommitted(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_gofmt() { [ ! -e bug ]; }`)
	r.sh("bash .ci/run")
	r.ran()
	r.fails("touch bug && bash .ci/run")
	failed := r.ran()

	r.commit()
	r.fails("bash .ci/run")
	require.ElementsMatch(t, failed, r.ran())
}

func TestAKilledRunStopsItsSteps(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_gofmt() { flock "$TOP/running" sh -c 'echo started && sleep 600'; }`)
	run := proc.Start(t, r.command("exec bash .ci/run gofmt test"))
	require.NoError(t, run.Await("started"))
	require.NoError(t, run.Signal(syscall.SIGKILL))
	r.sh(`flock -w 60 "$TOP/running" true && flock -w 60 ~/.cache/clatter-ci.lock true`)
	require.Empty(t, r.ran())
}

// A command such as pkill -f ends the script and its subshells at once, but not the programs that they have started.
func TestAStepStopsWhenAllShellsOfItsRunAreTerminated(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_gofmt() {
		echo $BASHPID $! $lane $$ >"$TOP/shells"
		flock "$TOP/running" sh -c 'echo started && sleep 600'
	}`)
	run := proc.Start(t, r.command("exec bash .ci/run gofmt"))
	require.NoError(t, run.Await("started"))
	r.sh(`kill $(cat "$TOP/shells") || true; flock -w 30 "$TOP/running" true`)
}

func TestPartsHaveALimitedSizeAndCoverEverything(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "")
	require.Equal(t, "1 4 7\n2 5\n3 6\n1 4 7\n1 2 3 4 5 6 7\n", r.sh(`. .ci/steps.sh; for n in 0 1 2 3 ''; do seq 7 | part "$n" 3 | xargs; done`))
}

func TestAFailureStopsOnlyItsOwnStep(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_gofmt() { false; true; }; step_lint() { echo finding; false; }`)
	out := r.fails("bash .ci/run gofmt lint test:3 vet")
	require.ElementsMatch(t, []string{"downloads ok", "gofmt FAILED", "lint FAILED", "test:3 ok", "vet ok"}, summary(out))
	require.Contains(t, out, "finding")
	require.Contains(t, out, "to repeat: .ci/run gofmt lint\n")

	require.Contains(t, r.fails("bash .ci/run test test"), "named twice")
	for _, step := range []string{"tests", "test:", "test:x", "test:08", "--all"} {
		require.Contains(t, r.fails("bash .ci/run "+step), "unknown step '"+step+"'")
	}
}

func TestAReleaseCheckResumesOnTheSameCommit(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `
		step_lint() { echo linted && touch "$TOP/linted"; }
		step_golden() { [ -e "$TOP/repaired" ]; }
		step_soak() {
			[ ! -e "$TOP/repaired" ] || return 0
			trap 'touch "$tmp/stopped" && touch "$TOP/stopped"' EXIT
			until [ -e "$TOP/linted" ]; do sleep 0.1; done
			sh -c 'echo soaking && exec sleep 600' # Bash can lose a signal while it starts a command
		}`)
	first := proc.Start(t, r.command("exec bash .ci/release-check"))
	require.NoError(t, first.Await("soaking"))
	require.Error(t, first.Stop(syscall.SIGINT))
	r.sh(`rm "$TOP/stopped"`) // the step has stopped its servers
	require.Equal(t, 1, first.Stdout.Count("linted"), "the output of the background")
	require.Contains(t, r.ran(), "test:")

	out := r.sh(`touch "$TOP/repaired" && bash .ci/release-check`)
	resumed := r.ran()
	require.NotContains(t, resumed, "test:")
	require.Contains(t, resumed, "memory:")
	require.Subset(t, summary(out), []string{"test ok", "golden FAILED", "golden ok", "soak ok", "memory ok"})
	require.NotContains(t, summary(out), "soak FAILED")

	r.commit()
	r.sh("bash .ci/release-check")
	require.Contains(t, r.ran(), "test:")
}
