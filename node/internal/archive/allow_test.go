package archive_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inside"
)

func (f *fleet) allow(n *node.Node) {
	f.Helper()
	require.NoError(f, inside.Host(n).AllowRestore(f.within(time.Minute)))
}

// leaveABackup runs a cluster that stores "first".
func (f *fleet) leaveABackup() {
	n := f.single()
	f.put(n, "first")
	f.leave(n)
}

func leaderAmong(nodes []*node.Node) (leader *node.Node, others []*node.Node) {
	for _, n := range nodes {
		if status, _ := n.Status(context.Background()); status.Leader == n.Name() {
			leader = n
		} else {
			others = append(others, n)
		}
	}
	return leader, others
}

func TestOnlyAClusterThatHadDirectoriesWaitsForAnOperator(t *testing.T) {
	testsize.LargeRaced(t)
	for name, c := range map[string]struct {
		before, after     string // Dir
		olderClaim, waits bool
	}{
		"lost disks":                {before: "/data", after: "/data", waits: true},
		"a forgotten Dir":           {before: "/data", waits: true},
		"a move to disks":           {after: "/data"},
		"no disks":                  {},
		"disks and an older claim":  {before: "/data", after: "/data", olderClaim: true, waits: true},
		"memory and an older claim": {olderClaim: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				f.cfg.Dir = c.before
				f.leaveABackup()
				f.store.with(func() {
					for name, data := range f.store.objects {
						if c.olderClaim && !strings.HasSuffix(name, ".backup") {
							f.store.objects[name] = bytes.ReplaceAll(data, []byte(`"durable"`), []byte(`"unknown"`))
						}
					}
				})

				f.cfg.Dir = c.after
				n := f.launch(1)[0]
				if c.waits {
					require.ErrorContains(f, n.Ready(f.within(time.Hour)), "clatter backup allow-restore")
					f.allow(n)
				}
				require.NoError(f, n.Ready(f.within(15*time.Second)))
				require.Equal(f, "first", f.get(n))
				require.ErrorIs(f, inside.Host(n).AllowRestore(f.Context()), consensus.ErrInvalid)
			})
		})
	}
}

func TestThePermissionToRestoreOutlastsItsLeader(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Dir = "/data"
		f.leaveABackup()
		nodes := f.launch(3)
		time.Sleep(time.Minute)

		leader, others := leaderAmong(nodes)
		f.store.with(func() { f.store.delay = time.Second })
		f.allow(others[0])
		f.crash(leader)
		require.Equal(f, "first", f.get(f.ready(others...)[0]))
	})
}

func TestAnUnusedPermissionToRestoreEnds(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Dir = "/data"
		production := f.single()
		time.Sleep(time.Minute)
		trial := f.launch(1)[0]
		f.allow(trial)

		time.Sleep(20 * time.Minute)
		f.leave(production)
		require.ErrorContains(f, trial.Ready(f.within(time.Minute)), "clatter backup allow-restore")
	})
}

func TestALeaderWithoutTheStoreDoesNotStartEmpty(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Dir = "/data"
		f.leaveABackup()
		first := f.launch(1)[0]
		time.Sleep(10 * time.Second)

		cfg := f.cfg
		cfg.Backups, cfg.Name, cfg.Listen, cfg.Join = node.BackupConfig{}, "storeless", "127.0.0.99:7946", []string{first.Addr()}
		storeless := f.startNode(cfg)
		time.Sleep(time.Minute)
		f.leave(first)
		require.ErrorContains(f, storeless.Ready(f.within(time.Minute)), "its leader, has no backup store")
	})
}
