//go:build upgrade && unix

package upgradetest

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

// Build level 3 cannot read a snapshot or backup that has a schedule and more than 64 KiB of
// tasks, although what it writes is whole. These tests follow the steps in docs/releases/older-releases.md.

const (
	// unreadable is part of the error with which the release refuses such a state.
	unreadable = "malformed message"

	// enoughTasks is a backlog that the release cannot read.
	enoughTasks = 5000
)

func third() *build { return releases[version.Third-version.First] }

// startThird starts a cluster of build level 3 with a schedule and a backlog.
func startThird(t *testing.T, size, tasks int, flags ...string) []*process {
	all := third().start(t, size, flags...)
	if size > 3 {
		eventually(t, "a standby", func() bool {
			return slices.ContainsFunc(all[3:], func(p *process) bool { return p.status().Applied > 0 })
		})
	}
	for _, p := range all {
		p.must("schedule")
	}
	all[0].must("submit " + strconv.Itoa(tasks))
	return all
}

// contents counts what a cluster stores. The agent checks that tasks and ticks have no gap or repeat.
type contents struct{ tasks, ticks, rounds int }

func (p *process) contents() contents {
	p.t.Helper()
	return contents{tasks: p.number("tasks"), ticks: p.number("ticks"), rounds: p.number("count rounds")}
}

// requireContents allows more ticks, because the schedule may have run since.
func (p *process) requireContents(want contents) {
	p.t.Helper()
	got := p.contents()
	require.GreaterOrEqual(p.t, got.ticks, want.ticks)
	got.ticks = want.ticks
	require.Equal(p.t, want, got)
}

// replicas returns the voters and standbys.
func replicas(all []*process) []*process {
	s := all[0].status()
	return slices.DeleteFunc(slices.Clone(all), func(p *process) bool {
		return !slices.Contains(s.Voters, p.name) && !slices.Contains(s.Standbys, p.name)
	})
}

// restored returns a node of a new cluster that has restored the backup.
func restored(t *testing.T, backup string) *process {
	p := checkout.start(t, 1)[0]
	p.must("restore " + backup)
	return p
}

func TestALargeClusterOfTheThirdReleaseIsUpgradedRestartedAndRestored(t *testing.T) {
	slow(t)
	const tasks = 100_000
	before, after := filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
	all := startThird(t, 5, tasks, "-standbys", "1")
	snapshot(t, replicas(all)...)
	old := contents{tasks: tasks, ticks: all[0].number("ticks")}
	all[0].must("backup " + before)

	all[0].must("add rounds")
	restartAll(t, all)
	awaitVersion(t, all, version.Oldest)
	current := contents{tasks: tasks, ticks: all[0].number("ticks"), rounds: 1}
	all[0].requireContents(current)

	all[0].must("finalize")
	awaitVersion(t, all, version.Newest)
	snapshot(t, replicas(all)...)
	restartAll(t, all)
	requireAgreement(t, replicas(all))
	all[0].requireContents(current)
	all[0].must("backup " + after)

	all[0].must("restore " + before)
	all[1].requireContents(old)
	requireAgreement(t, replicas(all))
	killAll(all)

	p := restored(t, after)
	p.requireContents(current)
	p.must("schedule")
	eventually(t, "further ticks", func() bool { return p.number("ticks") > current.ticks })
	require.Equal(t, tasks, p.number("drain"))
}

func TestDirectoriesThatTheThirdReleaseCannotReadOpenWhole(t *testing.T) {
	slow(t)
	all := startThird(t, 3, enoughTasks)
	all[0].must("add rounds")
	snapshot(t, all...)
	want := all[0].contents()
	for _, p := range all {
		p.kill()
		stored := p.stored()
		require.ErrorContains(t, p.start(third()), unreadable)
		require.Equal(t, stored, p.stored())
	}

	recovered, _ := recoverBest(t, checkout, all)
	restored(t, recovered).requireContents(want)

	restartAll(t, all)
	all[0].requireContents(want)
	requireAgreement(t, all)
}

func TestAThirdReleaseClusterThatWasScaledToZeroReturnsFromItsStore(t *testing.T) {
	slow(t)
	all := startThird(t, 3, enoughTasks, "-dir", "", "-backup-dir", t.TempDir())
	all[0].must("add rounds")
	want := all[0].contents()
	for _, p := range all {
		p.leave()
	}

	for _, p := range all {
		require.NoError(t, p.start(third()))
	}
	eventually(t, "the release's refusal", func() bool {
		return slices.ContainsFunc(all, func(p *process) bool { return strings.Contains(p.logged(), unreadable) })
	})
	require.Error(t, all[0].fails("ready 1s"))

	restartAll(t, all)
	all[0].requireContents(want)
}
