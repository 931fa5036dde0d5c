package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/bugtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAStartOnAnIncompleteDirectoryLosesNothing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, part := range []string{"node.json", "identity", ".wal", ".snap"} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 1)
			put(t, c.Node(0), "k", "v")
			c.Crash(0)
			late := map[string][]byte{}
			for _, dir := range []string{"/data/", "/data/consensus/", "/data/consensus/raft/"} {
				names, err := c.Disk(0).List(dir)
				require.NoError(t, err)
				for _, name := range names {
					if strings.HasSuffix(name, part) {
						late[dir+name], err = vfs.ReadFile(c.Disk(0), dir+name)
						require.NoError(t, err)
						require.NoError(t, c.Disk(0).Remove(dir+name))
					}
				}
			}
			require.NotEmpty(t, late)
			if c.Begin(t.Context(), 0) == nil {
				time.Sleep(5 * time.Second)
				c.Crash(0)
			}
			for path, data := range late {
				require.NoError(t, vfs.WriteFile(c.Disk(0), path, data))
			}
			c.Restart(0)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := c.Node(0).KV("").Get(ctx, "k")
			require.NoError(t, err, part)
		})
	}
}

// removedStandby returns two nodes, of which the standby has left. The state has since grown by added values.
func removedStandby(t *testing.T, added int) (c *nodetest.Cluster, voter, standby int) {
	c = nodetest.New(t, 2, shortLogs())
	until(t, time.Minute, "there is a standby", func() bool { return len(status(t, c.Node(0)).Standbys) == 1 })
	voter = c.Index(status(t, c.Node(0)).Voters[0])
	for i := range 40 + added {
		put(t, c.Node(voter), fmt.Sprint(i), strings.Repeat("v", 16<<10))
		if i == 39 {
			time.Sleep(2 * time.Second)
			require.NoError(t, c.Node(1-voter).Leave(t.Context()))
			c.Crash(1 - voter)
		}
	}
	return c, voter, 1 - voter
}

func awaitReplacedLog(t *testing.T, c *nodetest.Cluster, voter, standby int) {
	put(t, c.Node(voter), "k", "v")
	applied := status(t, c.Node(voter)).Applied
	until(t, 2*time.Minute, "a new log has replaced the old one", func() bool {
		names, err := c.Disk(standby).List("/data/consensus/raft")
		require.NoError(t, err)
		return status(t, c.Node(standby)).Applied >= applied && !slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, ".retired") })
	})
}

func TestARemovedMemberKeepsItsLogUntilANewOneHasCaughtUp(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, voter, standby := removedStandby(t, 0)
		before, err := recovered(t, c.Disk(standby), "/data", io.Discard)
		require.NoError(t, err)
		runAndRecover := func() {
			require.NoError(t, c.Begin(t.Context(), standby))
			time.Sleep(15 * time.Second)
			c.Crash(standby)
			after, err := recovered(t, c.Disk(standby), "/data", io.Discard)
			require.NoError(t, err)
			require.Equal(t, before, after)
		}
		c.Crash(voter)
		runAndRecover()

		// The other node is lost again just as it has invited this one.
		c.Restart(voter)
		c.Disk(standby).Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpMkdir && strings.HasSuffix(op.Name, "raft") {
				c.Isolate(voter)
			}
			return nil
		})
		runAndRecover()

		c.Disk(standby).Fault(nil)
		c.Heal()
		c.Restart(standby)
		awaitReplacedLog(t, c, voter, standby)
	})
}

func TestAnOldLogIsDeletedEarlyIfTheNewOneNeedsItsSpace(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, voter, standby := removedStandby(t, 1)
		c.Disk(standby).Room(c.Disk(standby).Used() + 256<<10)
		require.NoError(t, c.Begin(t.Context(), standby))
		awaitReplacedLog(t, c, voter, standby)
	})
}

func TestTheReplicaProbeDoesNotRestartAClusterIntoAnEmptyOne(t *testing.T) {
	testsize.Large(t)
	const marker = "makes the machine panic"
	for _, survivors := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3, nodetest.Configure(func(_ int, c *node.Config) { c.Dir = "" }))
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			leader := c.Index(c.WaitLeader(ctx))
			follower, want := (leader+1)%3, http.StatusOK
			if survivors { // the others apply the entry before the bug exists
				c.Isolate(follower)
				put(t, c.Node(leader), "k", marker)
				time.Sleep(time.Second)
				want = http.StatusServiceUnavailable
			}
			defer bugtest.Inject(marker)()
			if c.Heal(); !survivors {
				_, err := c.Node(leader).KV("").Put(ctx, "k", []byte(marker))
				require.Error(t, err)
			}
			time.Sleep(5 * time.Second)
			s, _ := c.Node(follower).Status(t.Context())
			require.Error(t, s.Err)
			page := httptest.NewRecorder()
			c.Node(follower).Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/livez/replica", nil))
			require.Equal(t, want, page.Code)
		})
	}
}
