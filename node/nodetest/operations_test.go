package nodetest_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	operationsSeed  = flag.Uint64("operations.seed", 0, "the first seed of TestOperations")
	operationsSeeds = flag.Uint64("operations.seeds", testsize.Pick[uint64](1, 4), "how many seeds TestOperations runs")
)

// An operator restarts, scales, wipes and stops a cluster under load, and waits only for what the
// manual says to wait for: the return of Leave or Decommission, and Ready.
func TestOperationsLoseNothingAndFailNoCall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := *operationsSeed; seed < *operationsSeed+*operationsSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := newOperator(t, seed)
				defer o.stopServices()
				for range 5 {
					if o.operate(); t.Failed() {
						return
					}
					time.Sleep(time.Duration(o.IntN(2) * o.IntN(2000) * int(time.Millisecond)))
				}
				o.stopServices()
				o.load.verify(o.c.Node(o.running()[0]))
			})
		})
	}
}

const machines = 9

type operator struct {
	*rand.Rand
	t        *testing.T
	c        *nodetest.Cluster
	load     *workload
	services map[int]*service // by machine
	voters   int
	durable  bool
	names    int
}

func newOperator(t *testing.T, seed uint64) *operator {
	o := &operator{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, services: map[int]*service{}, names: machines}
	o.load = &workload{t: t, tasks: map[workqueue.TaskID]time.Time{}}
	o.voters, o.durable = []int{3, 3, 5}[o.IntN(3)], o.IntN(4) > 0
	size, standbys := o.voters+o.IntN(3), []int{0, 0, 1, -1}[o.IntN(4)]
	o.logf("%d nodes, %d voters, Standbys %d, durable %v", size, o.voters, standbys, o.durable)
	var addresses []string
	o.c = nodetest.Empty(t, machines, nodetest.Seed(seed), nodetest.Configure(func(_ int, c *node.Config) {
		addresses = c.Join
		c.Join, c.Expect, c.Voters, c.Standbys = addresses[:size], size, o.voters, standbys
		if !o.durable {
			c.Dir = ""
		}
	}))
	o.start(o.idle()[:size]...)
	for i := range machines {
		o.c.Reconfigure(i, func(c *node.Config) { c.Join = addresses })
	}
	return o
}

func (o *operator) logf(format string, args ...any) {
	o.t.Logf("%s %s", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

func (o *operator) running() []int { return slices.Sorted(maps.Keys(o.services)) }

func (o *operator) idle() (idle []int) {
	for i := range machines {
		if o.services[i] == nil {
			idle = append(idle, i)
		}
	}
	return idle
}

// some returns n of the machines in random order.
func (o *operator) some(from []int, n int) []int {
	o.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	return from[:min(n, len(from))]
}

func (o *operator) operate() {
	size := len(o.services)
	switch kind := o.IntN(8); {
	case kind == 0 && size >= 3:
		for _, i := range o.some(o.running(), size) {
			o.leave((*node.Node).Leave, i)
			o.start(i)
		}
	case kind == 1 && size < machines: // a rolling update that starts a new node before it stops an old one
		for _, i := range o.some(o.running(), size) {
			o.add(1)
			o.leave((*node.Node).Leave, i)
		}
	case kind == 2 && size > 1:
		o.scaleIn(o.some(o.running(), 1+o.IntN(size-1)))
	case kind == 3 && size >= 3:
		for _, i := range o.some(o.running(), 3) {
			o.disturb(func() { o.crash(i); o.start(i) })
		}
	case kind == 4 && size >= 3:
		for _, i := range o.some(o.running(), 2) {
			o.logf("wipe %d", i)
			if o.IntN(2) == 0 {
				o.leave((*node.Node).Leave, i)
				o.c.Wipe(i)
				o.start(i)
				continue
			}
			o.disturb(func() { o.crash(i); o.c.Wipe(i); o.start(i) })
		}
	case kind == 5 && o.durable:
		o.outage()
	case size < machines:
		o.add(1 + o.IntN(3))
	default:
		o.operate()
	}
}

func (o *operator) scaleIn(which []int) {
	how := (*node.Node).Leave
	if len(o.services)-len(which) < o.voters || o.IntN(2) == 0 {
		o.logf("decommission")
		how = (*node.Node).Decommission
	}
	if o.IntN(2) == 0 {
		o.leave(how, which...)
		return
	}
	for _, i := range which {
		o.leave(how, i)
	}
}

func (o *operator) outage() {
	all := o.running()
	if o.IntN(2) == 0 {
		o.disturb(func() {
			o.crash(all...)
			time.Sleep(time.Duration(o.IntN(60)) * time.Second)
			o.start(all...)
		})
		return
	}
	o.stopServices()
	if o.IntN(2) == 0 {
		o.leave((*node.Node).Leave, all...)
		o.start(all...)
		return
	}
	// Nodes that stop after the quorum has gone cannot hand their tasks back.
	o.disturb(func() {
		for _, i := range o.some(all, len(all)) {
			o.leave(leaveAnyhow, i)
		}
		o.start(all...)
	})
}

func leaveAnyhow(n *node.Node, ctx context.Context) error {
	_ = n.Leave(ctx)
	return nil
}

// disturb runs an operation that is not orderly.
func (o *operator) disturb(do func()) {
	o.load.calmFrom.Store(math.MaxInt64)
	time.Sleep(300 * time.Millisecond) // for checkpoints: three crashes without one make a dead letter
	do()
	o.load.calmFrom.Store(time.Now().Add(expiry).UnixNano())
}

// add starts new nodes on idle machines.
func (o *operator) add(n int) {
	which := o.some(o.idle(), n)
	for _, i := range which {
		o.c.Wipe(i)
		o.c.Reconfigure(i, func(c *node.Config) { c.Name = fmt.Sprint("n", o.names) })
		o.names++
	}
	o.start(which...)
}

func (o *operator) start(which ...int) {
	o.logf("start %v", which)
	o.c.Restart(which...)
	for _, i := range which {
		o.services[i] = o.load.serve(o.c.Node(i))
	}
}

func (o *operator) leave(how func(*node.Node, context.Context) error, which ...int) {
	o.logf("leave %v", which)
	var wg sync.WaitGroup
	for _, i := range which {
		n, s := o.c.Node(i), o.services[i]
		delete(o.services, i)
		wg.Go(func() {
			s.stop()
			s.requests.Wait()
			ctx, cancel := context.WithTimeout(o.t.Context(), 30*time.Second)
			defer cancel()
			if err := how(n, ctx); err != nil {
				o.t.Errorf("%s: %v", time.Now().Format("04:05.000"), err)
			}
			s.worker.Wait()
		})
	}
	wg.Wait()
}

func (o *operator) crash(which ...int) {
	o.logf("crash %v", which)
	for _, i := range which {
		o.services[i].killed.Store(true)
		o.services[i].stop()
	}
	o.c.Crash(which...)
	for _, i := range which {
		o.services[i].requests.Wait()
		o.services[i].worker.Wait()
		delete(o.services, i)
	}
}

func (o *operator) stopServices() {
	for _, s := range o.services {
		s.stop()
		s.requests.Wait()
	}
}
