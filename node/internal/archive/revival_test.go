package archive_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

const revived = "the cluster continues with new voters"

// replace kills nodes, and starts processes with new names at their addresses.
func (f *fleet) replace(nodes []*node.Node, which ...int) {
	cfg := f.cfg
	cfg.Join, cfg.Expect = addrs(nodes), len(nodes)
	for _, i := range which {
		f.crash(nodes[i])
	}
	for _, i := range which {
		cfg.Name, cfg.Listen = fmt.Sprint("n", len(f.started)), cfg.Join[i]
		nodes[i] = f.startNode(cfg)
	}
}

func addrs(nodes []*node.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.Addr())
	}
	return all
}

func TestAClusterContinuesFromItsSurvivor(t *testing.T) {
	testsize.Large(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups = node.BackupConfig{}
		nodes := f.ready(f.launch(3)...)
		var numbers fence
		for round := range 2 {
			survivor, lost := nodes[round], nodes[2]
			f.put(lost, fmt.Sprint(round))
			time.Sleep(time.Second)
			f.network.Partition([]string{survivor.Addr()}, addrs([]*node.Node{lost, nodes[1-round]}))
			numbers.check(f, lost) // the survivor never hears of these
			f.replace(nodes, 2, 1-round)
			f.network.Heal()
			for _, n := range f.ready(nodes...) {
				require.Equal(f, fmt.Sprint(round), f.get(n))
				numbers.check(f, n)
			}
			time.Sleep(10 * time.Second)
			status, err := survivor.Status(f.Context())
			require.NoError(f, err)
			require.Len(f, status.Voters, 3)
			require.Equal(f, round+1, f.log.Count(revived))
		}
	})
}

func TestAClusterContinuesFromTheStoreIfThatIsNewer(t *testing.T) {
	testsize.Large(t)
	inBubble(t, func(f *fleet) {
		nodes := f.ready(f.launch(3)...)
		f.network.Partition(addrs(nodes[:1]), addrs(nodes[1:]))
		f.put(nodes[1], "only in the store")
		time.Sleep(interval + time.Second)
		var numbers fence
		numbers.check(f, nodes[1])
		f.replace(nodes, 1, 2)
		f.network.Heal()
		require.Equal(f, "only in the store", f.get(f.ready(nodes...)[0]))
		numbers.check(f, nodes[0])

		f.put(nodes[0], "later")
		f.leave(nodes...)
		n := f.single()
		require.Equal(f, "later", f.get(n))
		numbers.check(f, n)
	})
}

func TestADeadClusterDoesNotOutliveARollingRestart(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, kept := range []string{"", "in the store"} {
		t.Run(kept, func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				if kept == "" {
					f.cfg.Backups = node.BackupConfig{}
				}
				nodes := f.ready(f.launch(3)...)
				f.put(nodes[0], "in the store")
				time.Sleep(time.Second)
				f.replace(nodes, 0, 1)
				time.Sleep(7 * time.Second)
				f.replace(nodes, 2)
				require.Equal(f, kept, f.get(f.ready(nodes...)[2]))
			})
		})
	}
}

// Each schedule cuts the network and replaces processes on both sides, several times. One process
// always survives, and the votes may move meanwhile.
func TestAPartitionNeverPassesForALostMajority(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(testsize.Pick(1, 40)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				random := rand.New(rand.NewPCG(seed+1, 1))
				f.cfg.Backups, f.cfg.SessionTTL, f.cfg.ReplaceAfter = node.BackupConfig{}, 3*time.Second, time.Second
				nodes := f.ready(f.launch(3 + random.IntN(4))...)
				var numbers fence
				numbers.check(f, nodes[0])
				time.Sleep(3 * time.Second)
				for range 3 {
					all := addrs(nodes)
					random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
					cut := 1 + random.IntN(len(all)-1)
					f.network.Heal()
					f.network.Partition(all[:cut], all[cut:])
					which := random.Perm(len(nodes))[:1+random.IntN(len(nodes)-1)]
					f.replace(nodes, slices.DeleteFunc(which, func(i int) bool { return i == 0 })...)
					time.Sleep(time.Duration(5+random.IntN(12)) * time.Second)
					require.Zero(f, f.log.Count(revived))
				}
				f.network.Heal()
				f.put(f.ready(nodes...)[0], "one cluster")
				for _, n := range nodes {
					require.Equal(f, "one cluster", f.get(n))
					numbers.check(f, n)
				}
				require.LessOrEqual(f, f.log.Count(revived), 1)
				f.Log("revivals after healing:", f.log.Count(revived))
			})
		})
	}
}
