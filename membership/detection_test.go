package membership

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

var detectionSeeds = flag.Int("detection.seeds", 0, "run the detection tests with this many seeds, and in large clusters too")

var (
	lanRule   = memnet.Rule{Delay: 200 * time.Microsecond, Jitter: 200 * time.Microsecond}
	lossyRule = memnet.Rule{Drop: 0.25, Delay: time.Millisecond, Jitter: 2 * time.Millisecond}
)

// latency covers the network and the polling of formed.
const latency = 50 * time.Millisecond

// trial is a settled cluster for one seed of a detection test.
type trial struct {
	*testing.T
	mem   *memnet.Net
	nodes []*testNode // in random order
}

// trials runs f once for each seed, and logs the range of the times that it returns.
func trials(t *testing.T, size int, f func(c trial) time.Duration, change ...func(*nodeConfig)) {
	if size > 10 && *detectionSeeds == 0 {
		t.Skip("needs -detection.seeds")
	}
	var took []time.Duration
	for seed := range uint64(max(1, *detectionSeeds)) {
		inBubble(t, func(t *testing.T, _ *memnet.Net) {
			c := trial{T: t, mem: memnet.New(seed)}
			c.mem.SetAll(lanRule)
			defer func() { stopAll(c.nodes...) }()
			for i := range size {
				c.nodes = append(c.nodes, bring(t, c.mem, i, seedsOf(2), change...))
			}
			formed(t, time.Minute, c.nodes...)
			rng := rand.New(rand.NewPCG(seed, 2))
			rng.Shuffle(size, func(i, j int) { c.nodes[i], c.nodes[j] = c.nodes[j], c.nodes[i] })
			time.Sleep(6*time.Second + time.Duration(rng.Int64N(int64(5*time.Second))))
			took = append(took, f(c).Round(100*time.Millisecond))
		})
	}
	slices.Sort(took)
	if took[len(took)-1] > 0 {
		t.Logf("%d seeds: min %v, median %v, max %v", len(took), took[0], took[len(took)/2], took[len(took)-1])
	}
}

func crashAll(nodes []*testNode) {
	for _, n := range nodes {
		n.crash()
	}
}

func addrsOfNodes(nodes []*testNode) (out []string) {
	for _, n := range nodes {
		out = append(out, n.cfg.addr)
	}
	return out
}

// requireNoFailureAmong checks that none of the observers has ever seen one of the healthy nodes fail.
func requireNoFailureAmong(t *testing.T, observers, healthy []*testNode) {
	t.Helper()
	for _, n := range observers {
		for _, other := range healthy {
			require.NotContains(t, n.kinds(other.cfg.name), Failed, "%s about %s", n.cfg.name, other.cfg.name)
		}
	}
}

func TestDetectionOfAnyNumberOfDeathsTakesFifteenProbeIntervalsAtMost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, test := range []struct {
		dead, of int
		pace     Pace
		lossy    bool
	}{
		{1, 3, LAN, false}, {2, 3, LAN, false}, {1, 5, LAN, false}, {5, 8, LAN, true}, {9, 10, LAN, false},
		{1, 5, Fast, false}, {4, 6, Fast, false}, {1, 5, WAN, false}, {4, 6, WAN, false},
		{1, 60, LAN, false}, {30, 33, LAN, false}, {30, 60, LAN, false}, {30, 60, LAN, true}, {59, 60, LAN, false},
	} {
		t.Run(fmt.Sprintf("%d of %d, pace %d, loss %v", test.dead, test.of, test.pace, test.lossy), func(t *testing.T) {
			trials(t, test.of, func(c trial) time.Duration {
				if test.lossy {
					c.mem.SetAll(lossyRule)
				}
				crashAll(c.nodes[:test.dead])
				alive := c.nodes[test.dead:]
				limit := 15 * tunings[test.pace].probe
				if test.dead == 1 && test.of <= smallCluster {
					limit = map[Pace]time.Duration{Fast: 3 * time.Second, LAN: 7 * time.Second, WAN: time.Minute}[test.pace]
				}
				took := formed(c.T, limit+latency, alive...)
				time.Sleep(20 * time.Second)
				if test.of > 10 {
					time.Sleep(3 * time.Minute) // until memberlist has caught up
				}
				requireNoFailureAmong(c.T, alive, alive)
				for _, n := range alive {
					for _, dead := range c.nodes[:test.dead] {
						require.Equal(c, []Kind{Joined, Failed}, n.kinds(dead.cfg.name))
					}
				}
				return took
			}, func(c *nodeConfig) { c.Pace = test.pace })
		})
	}
}

func TestDetectionTakesSevenSecondsWhileGossipHoldsOthersAlive(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	t.Run("after its restart", func(t *testing.T) {
		trials(t, 3, func(c trial) time.Duration {
			c.nodes[0].crash()
			c.nodes[0] = c.nodes[0].again(c.mem)
			eventually(c.T, 10*time.Second, func() bool {
				return !slices.ContainsFunc(c.nodes[1:], func(n *testNode) bool {
					_, boot, _ := n.Lookup(c.nodes[0].cfg.name)
					return boot != 2
				})
			}, "restart known")
			time.Sleep(time.Second)
			c.nodes[0].crash()
			return formed(c.T, 7*time.Second+latency, c.nodes[1:]...)
		})
	})
	t.Run("after many deaths", func(t *testing.T) {
		trials(t, 10, func(c trial) time.Duration {
			crashAll(c.nodes[:7])
			formed(c.T, 15*time.Second, c.nodes[7:]...)
			c.nodes[7].crash()
			return formed(c.T, 7*time.Second+latency, c.nodes[8:]...)
		})
	})
}

func TestDetectionIsNotUndoneByOldNews(t *testing.T) {
	trials(t, 3, func(c trial) time.Duration {
		dead, witness := c.nodes[0], c.nodes[1]
		dead.crash()
		formed(c.T, 15*time.Second, c.nodes[1:]...)
		time.Sleep(10 * time.Second)
		// As in a state exchange with a member that has missed the death.
		witness.see(sight{incarnation: dead.process().incarnation, up: true, addr: dead.self.Addr}, nil)
		time.Sleep(time.Second)
		require.Equal(c, []Kind{Joined, Failed}, witness.kinds(dead.cfg.name))
		return 0
	})
}

func TestDetectionOverrulesTheReportedDeathOfAMemberThatAnswers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	trials(t, 3, func(c trial) time.Duration {
		accused, witness := c.nodes[0], c.nodes[1]
		witness.see(sight{incarnation: accused.process().incarnation, addr: accused.self.Addr}, nil)
		time.Sleep(20 * time.Second)
		requireNoFailureAmong(c.T, c.nodes, c.nodes)
		accused.crash()
		return formed(c.T, 8*time.Second, c.nodes[1:]...)
	})
}

func TestDetectionShowsAPartitionToBothSidesAndLetsThemMerge(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, test := range []struct {
		cut, of int
		lasts   time.Duration // after it was seen
	}{{1, 5, 0}, {3, 8, 12 * time.Second}, {30, 60, 0}, {10, 33, 2 * time.Minute}} {
		t.Run(fmt.Sprintf("%d of %d for %v", test.cut, test.of, test.lasts), func(t *testing.T) {
			trials(t, test.of, func(c trial) time.Duration {
				one, other := c.nodes[:test.cut], c.nodes[test.cut:]
				c.mem.Partition(addrsOfNodes(one), addrsOfNodes(other))
				took := formed(c.T, 15*time.Second, one...)
				took += formed(c.T, 15*time.Second-took, other...)
				time.Sleep(test.lasts)
				c.mem.Heal()
				formed(c.T, time.Minute, c.nodes...)
				time.Sleep(time.Minute) // suspicions from the time of the partition run out
				formed(c.T, time.Second, c.nodes...)
				requireNoFailureAmong(c.T, one, one)
				requireNoFailureAmong(c.T, other, other)
				return took
			})
		})
	}
}

func TestDetectionFailsNobodyInFiveMinutesWithAQuarterOfThePacketsLost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, size := range []int{2, 3, 5, 33} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			trials(t, size, func(c trial) time.Duration {
				c.mem.SetAll(lossyRule)
				time.Sleep(5 * time.Minute)
				requireNoFailureAmong(c.T, c.nodes, c.nodes)
				return 0
			})
		})
	}
}

func TestDetectionByANodeThatWasCutOffOrPausedDoesNotSpread(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, disturb := range map[string]func(mem *memnet.Net, addr string, d time.Duration){
		"cut off": func(mem *memnet.Net, addr string, d time.Duration) {
			mem.Isolate(addr)
			time.AfterFunc(d, mem.Heal)
		},
		"paused": (*memnet.Net).Hold,
	} {
		t.Run(name, func(t *testing.T) {
			trials(t, 5, func(c trial) time.Duration {
				for _, d := range []time.Duration{3 * time.Second, 8 * time.Second, 20 * time.Second} {
					disturb(c.mem, c.nodes[0].cfg.addr, d)
					time.Sleep(d + 30*time.Second)
					formed(c.T, 30*time.Second, c.nodes...)
					if d < 4*time.Second {
						requireNoFailureAmong(c.T, c.nodes, c.nodes)
					}
				}
				requireNoFailureAmong(c.T, c.nodes[1:], c.nodes[1:])
				return 0
			})
		})
	}
}

// lossyWire drops the gossip packets that a node sends, but not its QUIC packets.
type lossyWire struct {
	*transport.Transport
	drop *atomic.Bool
}

func (w lossyWire) WritePacket(b []byte, to netip.AddrPort, name string) error {
	if w.drop.Load() {
		return nil
	}
	return w.Transport.WritePacket(b, to, name)
}

func TestDetectionSparesAMemberThatCanBeReachedSomehow(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	t.Run("through another member", func(t *testing.T) {
		trials(t, 5, func(c trial) time.Duration {
			for _, n := range c.nodes[2:] {
				c.mem.OneWay(c.nodes[0].cfg.addr, n.cfg.addr)
				c.mem.OneWay(n.cfg.addr, c.nodes[0].cfg.addr)
			}
			time.Sleep(time.Minute)
			requireNoFailureAmong(c.T, c.nodes, c.nodes)
			return 0
		})
	})
	t.Run("over a stream", func(t *testing.T) {
		var drop atomic.Bool
		trials(t, 3, func(c trial) time.Duration {
			drop.Store(true)
			defer drop.Store(false)
			time.Sleep(time.Minute)
			requireNoFailureAmong(c.T, c.nodes, c.nodes)
			return 0
		}, func(c *nodeConfig) {
			c.wrap = func(tr *transport.Transport) wire { return lossyWire{tr, &drop} }
		})
	})
}

func TestDetectionAddsFewPacketsToAnIdleNode(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, size := range []int{3, 5, 10, 33} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			var packets atomic.Int64
			trials(t, size, func(c trial) time.Duration {
				const seconds = 30
				packets.Store(0)
				before := c.mem.Stats().Sent
				time.Sleep(seconds * time.Second)
				perNode := float64(packets.Load()) / seconds / float64(size)
				c.Logf("packets per second and node: %.2f of gossip, %.2f with QUIC", perNode, float64(c.mem.Stats().Sent-before)/seconds/float64(size))
				limit := 2.5 // memberlist's probe and its answer are 2
				if size <= smallCluster {
					limit = 3.1
				}
				require.LessOrEqual(c, perNode, limit)
				return 0
			}, func(c *nodeConfig) {
				c.wrap = func(tr *transport.Transport) wire { return measuredWire{tr, func(int) { packets.Add(1) }} }
			})
		})
	}
}
