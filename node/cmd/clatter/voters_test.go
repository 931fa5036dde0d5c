package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

// roles returns the role of each voter and standby.
func (c *cluster) roles(t *testing.T) map[string]string {
	t.Helper()
	var rows []voterRow
	c.json(t, &rows, "voters")
	roles := map[string]string{}
	for _, row := range rows {
		roles[row.Name] = row.Role
	}
	return roles
}

// changeVoter waits until the leader accepts a change, which it refuses while a node lags or is silent.
func (c *cluster) changeVoter(t *testing.T, args ...string) (stdout string) {
	t.Helper()
	eventually(t, strings.Join(args, " ")+" is accepted", func() bool {
		r := c.run(t, append([]string{"voters"}, args...)...)
		require.Contains(t, []int{exitOK, exitConflict}, r.code, r.stderr)
		stdout = r.stdout
		return r.code == exitOK
	})
	return stdout
}

// finds reports whether doctor has a finding of that check.
func (s shell) finds(t *testing.T, check string, args ...string) bool {
	t.Helper()
	r := s.run(t, append(args, "doctor", "-o=json")...)
	var d diagnosis
	if json.Unmarshal([]byte(r.stdout), &d) != nil {
		require.Equal(t, exitUnavailable, r.code, r.stderr) // a short timeout has passed
		return false
	}
	require.Equal(t, map[bool]int{true: exitOK, false: exitProblems}[d.Healthy], r.code)
	return slices.ContainsFunc(d.Findings, func(f doctor.Finding) bool { return f.Check == check })
}

func TestVotersAreChangedAndRemoved(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.ok(t, "status")
	c.addAgent(t).await(t, "this node follows the log")
	eventually(t, "n4 is a standby", func() bool { return c.roles(t)["n4"] == doctor.RoleStandby })

	require.Equal(t, "n3 is not a voter\n", c.changeVoter(t, "demote", "n3"))
	eventually(t, "n3 is a standby", func() bool { return c.roles(t)["n3"] == doctor.RoleStandby })
	c.changeVoter(t, "promote", "n3")
	eventually(t, "n3 leads", func() bool {
		c.changeVoter(t, "transfer", "n3")
		return c.roles(t)["n3"] == doctor.RoleLeader
	})

	require.Contains(t, c.fails(t, exitNotFound, "voters", "remove", "nn3"), "did you mean n3?")
	require.Contains(t, c.fails(t, exitUsage, "voters", "remove", "n3"), "add --yes")
	c.agents[2].Kill()
	require.Equal(t, "n3 was removed\n", c.changeVoter(t, "remove", "n3", "--yes"))
	eventually(t, "n3 is gone", func() bool { return c.roles(t)["n3"] == "" })
	require.Contains(t, c.ok(t, "__complete", "voters", "promote", "n"), "n1\nn2\n")
}

func TestWithoutAQuorumCommandsSayWhatIsDown(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 3, "--replace-after=1h")
	events := c.start(t, "events", "-o=json")
	eventually(t, "doctor finds nothing", func() bool {
		out := c.run(t, "doctor").stdout
		return strings.HasPrefix(out, "No problems found") || strings.Contains(out, "No errors or warnings") // on a loaded machine
	})

	events.await(t, `"kind":"leader"`)
	events.await(t, `"node":"n2"`)
	events.await(t, `"node":"n3"`)
	c.agents[1].Kill()
	c.agents[2].Kill()
	events.await(t, `"kind":"failed","node":"n2"`)
	events.await(t, `"kind":"failed","node":"n3"`)
	events.await(t, `"kind":"no_leader"`)
	patient := c.with("CLATTER_TIMEOUT=1h")
	patient.fails(t, exitUnavailable, "lock", "z", "--wait=1s", "--", binary, "help")
	require.Regexp(t, `n2 +failed +\S+ +voter`, c.ok(t, "members"))
	eventuallyWithin(t, "status shows the voters", 500*time.Millisecond, func(timeout string) bool {
		r := c.run(t, "status", timeout)
		require.Equal(t, exitUnavailable, r.code)
		return strings.Contains(r.stdout, "n1, n2 (down), n3 (down)") && strings.Contains(r.stdout, healthNoQuorum)
	})
	eventuallyWithin(t, "doctor names them", 500*time.Millisecond, func(timeout string) bool { return c.finds(t, "quorum", timeout) })
}

func TestAnUpgradeIsFinalizedOnRequest(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	require.Contains(t, shell{}.ok(t, "version"), fmt.Sprint("build level ", version.Newest))
	c := newCluster(t, 1, "--finalize-after=manual")
	var info versionInfo
	c.json(t, &info, "version")
	require.Equal(t, version.Oldest, info.ClusterVersion)
	require.Equal(t, map[string]int{"n1": version.Newest}, info.BuildLevels)
	require.Equal(t, map[string]string{"n1": info.Version}, info.LibraryVersions, "the agent is the same program")
	require.Regexp(t, fmt.Sprintf(`n1 +%d +%s`, version.Newest, regexp.QuoteMeta(info.Version)), c.ok(t, "version"))
	require.True(t, c.finds(t, "upgrade"))

	require.Contains(t, c.fails(t, exitUsage, "version", "finalize"), fmt.Sprint("from ", version.Oldest, " to ", version.Newest))
	c.ok(t, "version", "finalize", "-y")
	c.json(t, &info, "version")
	require.Equal(t, version.Newest, info.ClusterVersion)
}
