package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/bugtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestLeaveFailsOnlyIfAStoppedReplicaCostsTheFinalBackup(t *testing.T) {
	const marker = "stops the replica before it leaves"
	for name, test := range map[string]struct{ dirs, othersStop, lost bool }{
		"no replica has the state":       {othersStop: true, lost: true},
		"other replicas have the state":  {},
		"the directories have the state": {dirs: true, othersStop: true},
	} {
		t.Run(name, func(t *testing.T) {
			store := backup.Dir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
					cfg.Backups.Store = store
					if !test.dirs {
						cfg.Dir = ""
					}
				}))
				leader := c.Index(c.WaitLeader(limited(t)))
				follower := (leader + 1) % 3

				if !test.othersStop { // they apply the entry before the bug exists
					c.Isolate(follower)
					write(t, c.Node(leader), "k", marker)
					time.Sleep(time.Second)
				}
				defer bugtest.Inject(marker)()
				c.Heal()
				if test.othersStop {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					_, err := c.Node(leader).KV("").Put(ctx, "k", []byte(marker))
					require.Error(t, err)
				}
				time.Sleep(5 * time.Second)
				advice := "without-disks.md#when-all-replicas-fail"
				if test.dirs {
					advice = "keep the data directory"
				}
				require.ErrorContains(t, status(t, c.Node(follower)).Err, advice)

				err := c.Node(follower).Leave(limited(t))
				if test.lost {
					require.ErrorContains(t, err, "save the final backup: the replica has stopped")
				} else {
					require.NoError(t, err)
				}
			})
		})
	}
}
