//go:build procedures && linux

package procedures

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func TestRollingRestartFailsNoCall(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	c.roll(all, func(*member) {})
	c.awaitVoters("a", "b", "c")

	all = append(all, c.join("d"), c.join("e"))
	healthy := func(s node.Status) bool { return len(s.Voters) == 3 && len(s.Standbys) == 2 && s.Tolerates == 1 }
	c.awaitLeader(healthy)
	c.roll(all, func(*member) {})
	c.awaitLeader(healthy)
}

func TestFullRestartAtNewAddressesKeepsTheData(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	all[0].must("put", "key", "value")
	for _, m := range all {
		m.leave()
	}
	seeds := []string{c.addr("x"), c.addr("y"), c.addr("z")}
	for i, m := range all {
		m.Listen, m.Join = seeds[i], seeds
		m.start()
	}
	for _, m := range all {
		m.ready()
		require.Equal(t, "value", m.must("get", "key"))
	}
}

func TestAMajorityResumesAfterAllNodesLeftAtOnce(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	all[0].must("put", "key", "value")
	c.stopTogether("leave", all...)
	all[0].start()
	all[2].start()
	all[2].ready()
	require.Equal(t, "value", all[2].must("get", "key"))
}

func TestScalingToFiveVotersAndBackFailsNoCall(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()

	for _, name := range []string{"d", "e"} {
		m := c.member(name)
		m.Voters = 5
		m.start()
		m.ready()
		all = append(all, m)
	}
	c.awaitVoters("a", "b", "c", "d", "e")

	c.roll(all, func(m *member) { m.Voters = 3 })
	c.awaitLeader(func(s node.Status) bool { return len(s.Voters) == 3 && len(s.Standbys) == 2 && s.Tolerates == 1 })
}

func TestScalingInByAllVotersAndStandbysAtOnceFailsNoCall(t *testing.T) {
	c := newCluster(t)
	old := append(c.bootstrap("a", "b", "c"), c.join("d"), c.join("e"))
	c.awaitLeader(func(s node.Status) bool { return len(s.Standbys) == 2 })
	for _, name := range []string{"f", "g", "h"} {
		c.join(name)
	}
	defer c.load()()
	c.stopTogether("leave", old...)
	c.awaitVoters("f", "g", "h")
}

func TestDecommissioningDownToOneNodeFailsNoCall(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	c.stopTogether("decommission", all[:2]...)
	c.awaitVoters("c")

	for _, m := range all[:2] { // on their old directories
		m.start()
		m.ready()
	}
	c.awaitVoters("a", "b", "c")
}

func TestRemoveNeedsAStoppedNodeButNoStandby(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	_, err := all[0].do("remove", "c")
	require.ErrorContains(t, err, "it is alive")
	_, err = all[0].do("remove", "q")
	require.ErrorContains(t, err, "nobody goes by that name")

	all[2].kill()
	c.awaitLeader(func(s node.Status) bool { return s.Tolerates == 0 })
	all[0].must("remove", "c")
	c.awaitVoters("a", "b")

	c.join("d")
	c.awaitVoters("a", "b", "d")
}

func TestADeadVoterIsReplacedWithoutAnOperator(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	all[2].kill()
	c.join("d")
	c.awaitVoters("a", "b", "d")
}

func TestAVoterWithAnEmptiedDirectoryVotesAgain(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	all[2].kill()
	c.awaitLeader(func(s node.Status) bool { return s.Tolerates == 0 })
	all[2].Dir = t.TempDir()
	all[2].start()
	all[2].ready()
	c.awaitVoters("a", "b", "c")
}

func TestABackupRestoresIntoTheSameClusterAndANewOne(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	all[0].must("put", "before", "value")
	file := filepath.Join(t.TempDir(), "backup")

	// The backup is taken by a temporary client node, as an operator's tool would.
	tool := c.member("t")
	tool.Dir, tool.NonVoter = "", true
	tool.start()
	tool.ready()
	tool.must("backup", file)
	tool.leave()

	all[0].must("put", "after", "value")
	token := all[0].token("lock")
	restored := func(members []*member) {
		members[1].must("restore", file)
		for _, m := range members {
			require.Equal(t, "value", m.must("get", "before"))
			require.Empty(t, m.must("get", "after"))
		}
		require.Greater(t, members[0].token("lock"), token)
	}
	restored(all)
	for _, m := range all {
		m.kill()
	}
	restored(c.bootstrap("a", "b", "c"))
}

func TestRecoveryFromTheLastDirectory(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	survivor := all[2]
	survivor.must("put", "key", "value")
	require.Equal(t, "value", survivor.must("get", "key")) // the survivor has applied the write
	token := survivor.token("lock")
	all[0].kill()
	all[1].kill()
	survivor.awaitUnready("no quorum")

	var backup bytes.Buffer
	_, err := node.Recover(t.Context(), survivor.Dir, &backup)
	require.ErrorIs(t, err, node.ErrDirInUse)
	survivor.kill()
	_, err = node.Recover(t.Context(), survivor.Dir, &backup)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file, backup.Bytes(), 0o600))

	fresh := c.bootstrap("a", "b", "c")
	fresh[0].must("restore", file)
	require.Equal(t, "value", fresh[1].must("get", "key"))
	require.Greater(t, fresh[1].token("lock"), token)
}

func TestSecretRotationFailsNoCallAndShutsOutTheOldSecret(t *testing.T) {
	c := newCluster(t)
	all := c.bootstrap("a", "b", "c")
	defer c.load()()
	forgotten := c.member("e")
	forgotten.NonVoter = true
	forgotten.start()
	c.await(func() error { _, err := forgotten.get("/readyz"); return err })
	for round, lines := range [][]string{{oldSecret, newSecret}, {newSecret, oldSecret}, {newSecret}} {
		for _, m := range all {
			m.secrets(lines...)
			c.await(func() error {
				if m.Log.Count("the secret file was reloaded") <= round {
					return fmt.Errorf("%s has not reloaded its secrets in round %d", m.Name, round+1)
				}
				return nil
			})
		}
	}
	forgotten.awaitUnready("has a different secret")
	stranger := c.member("d")
	stranger.start()
	stranger.awaitUnready("has a different secret")
}

func TestBootstrapWaitsWhileTheNodesDisagreeWithExpect(t *testing.T) {
	c := newCluster(t)
	c.seeds = []string{c.addr("a"), c.addr("b"), c.addr("c")}
	start := func(name string, expect int) *member {
		m := c.member(name)
		m.Expect = expect
		m.start()
		return m
	}
	a, b := start("a", 3), start("b", 3)
	a.awaitUnready("2 of the 3 nodes")
	odd := start("c", 5)
	a.awaitUnready("declares another Expect")
	extra := start("d", 3)
	extra.awaitUnready("declares another Expect")

	odd.Expect = 3
	odd.leave()
	odd.start()
	for _, m := range []*member{extra, a, b, odd} {
		m.ready()
	}
}
