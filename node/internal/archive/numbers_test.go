package archive_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

func TestSuccessorsKeepTheRangeOfTheirNumbers(t *testing.T) {
	for _, level := range []int{version.Oldest, version.Newest} {
		for name, lifetime := range map[string]time.Duration{"claims only": 0, "backups": 2 * interval} {
			t.Run(name, func(t *testing.T) {
				inBubble(t, func(f *fleet) {
					var numbers fence
					n := f.singleAtLevel(level)
					for range 3 {
						numbers.check(f, n)
						require.Equal(f, level == version.Newest, numbers.token < command.FloatLimit)
						time.Sleep(lifetime)
						f.crash(n)
						n = f.single()
					}
				})
			})
		}
	}
}

func TestNumbersAreSmallAfterATroubledFirstStart(t *testing.T) {
	troubles := map[string]func(f *fleet, nodes []*node.Node) *node.Node{
		"all nodes are replaced": func(f *fleet, nodes []*node.Node) *node.Node {
			for i := range nodes {
				f.replace(nodes, i)
				time.Sleep(time.Minute)
			}
			return nodes[0]
		},
		"a voter is down": func(f *fleet, nodes []*node.Node) *node.Node {
			f.crash(nodes[2])
			time.Sleep(time.Minute)
			return nodes[0]
		},
	}
	for name, trouble := range troubles {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				f.store.with(func() { f.store.err = errors.New("403 wrong credentials") })
				nodes := f.launch(3)
				require.Error(f, nodes[0].Ready(f.within(20*time.Second)))
				n := trouble(f, nodes)
				f.store.with(func() { f.store.err = nil })

				var numbers fence
				numbers.check(f, f.ready(n)[0])
				require.Less(f, numbers.token, uint64(command.FloatLimit))
			})
		})
	}
}

func TestNumbersOfAnUpgradedClusterStayLargeWhenItContinuesEmpty(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups, f.cfg.FinalizeAfter = node.BackupConfig{}, node.FinalizeManually
		nodes := f.ready(f.launch(3)...)
		f.cfg.FinalizeAfter = time.Second
		for i := range nodes {
			f.replace(nodes, i)
			time.Sleep(time.Minute)
		}
		require.Equal(f, version.Newest, f.clusterStatus(nodes[0]).ClusterVersion)
		var numbers fence
		numbers.check(f, nodes[0])

		f.replace(nodes, 0, 1)
		time.Sleep(7 * time.Second)
		f.replace(nodes, 2)
		numbers.check(f, f.ready(nodes...)[2])
		require.Contains(f, f.log.String(), "no node has its state")
	})
}
