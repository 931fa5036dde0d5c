package nodetest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inside"
)

// Explore runs test once for each seed from 1 to seeds, each time as a subtest named seed=N in a
// synctest bubble of its own. It stops at the first seed that fails, and prints the command that
// repeats it.
//
// A seed fixes the faults but not the order in which goroutines run, so a failure may need a few
// runs to recur.
func Explore(t *testing.T, seeds int, test func(t *testing.T, seed uint64)) {
	t.Helper()
	if seeds < 1 || test == nil {
		t.Fatalf("nodetest: Explore needs a test and at least 1 seed; it got %d seeds", seeds)
	}
	if inBubble() {
		t.Fatal("nodetest: Explore starts a synctest bubble for each seed: call it outside synctest.Test")
	}
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		name := fmt.Sprintf("seed=%d", seed)
		if !t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, seed) }) }) {
			t.Fatalf("nodetest: seed %d failed; repeat it with: go test -run '^%s$/^%s$'", seed, t.Name(), name)
		}
	}
}

// Service is the code under test on node i. It must return when ctx ends.
type Service func(ctx context.Context, i int, n *node.Node)

// Chaos runs service on every node while it injects the faults of s, one at a time. When a node
// has crashed or left, the context of its service ends, and the service starts again on the
// restarted node. service may be nil.
//
// Chaos returns when the last fault is over, the cluster is ready and every service has returned.
// All nodes must be running when it is called, and it lifts any cuts that the test has made. If
// the test fails, now or later, the seed and the faults are logged.
func (c *Cluster) Chaos(s Schedule, service Service) {
	c.t.Helper()
	c.running(c.all()...)
	faults, err := s.Plan(len(c.nodes))
	if err != nil {
		c.t.Fatalf("nodetest: %v", err)
	}
	c.requireStateSurvives(s.Kinds)

	r := &chaosRun{Cluster: c, service: service, services: make([]runningService, len(c.nodes))}
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("nodetest: faults of seed %d:\n%s", s.Seed, strings.Join(r.log, "\n"))
		}
	})

	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	for i := range c.nodes {
		r.start(ctx, i)
	}

	began := time.Now()
	for _, f := range faults {
		time.Sleep(f.After)
		if f.Kind == FaultKillLeader {
			f.Nodes = []int{r.awaitLeader(ctx)}
		}
		r.log = append(r.log, fmt.Sprintf("%9v  %v", time.Since(began).Round(time.Millisecond), f))
		r.inject(ctx, f)
	}

	r.settle(ctx)
	time.Sleep(cmp.Or(s.MaxGap, defaultMaxGap)) // the service is seen to work again
	r.stop(c.all()...)
}

// requireStateSurvives ends the test if a kind of fault would wipe the cluster, which would look
// like a bug in the service. FaultKillLeader is exempt, so that existing tests keep running.
func (c *Cluster) requireStateSurvives(kinds []FaultKind) {
	c.t.Helper()
	eligible := slices.DeleteFunc(c.all(), func(i int) bool { return c.cfgs[i].NonVoter })
	for _, i := range eligible {
		if c.cfgs[i].Dir != "" || neverVotes(c.nodes[i]) {
			continue
		}
		var kind string
		switch {
		case slices.Contains(kinds, FaultCrashAll):
			kind = "FaultCrashAll"
		case slices.Contains(kinds, FaultCrash) && (len(eligible) < 3 || c.cfgs[i].Voters == 1):
			kind = "FaultCrash with a single voter"
		case slices.Contains(kinds, FaultLeave) && len(eligible) == 1:
			kind = "FaultLeave of the only node that may vote"
		default:
			continue
		}
		c.t.Fatalf("nodetest: n%d has no Dir, so %s could lose the cluster's state: give it a Dir, or remove that kind from Kinds", i, kind)
	}
}

// neverVotes is also true for a light client, and for a node that its policy keeps from voting.
func neverVotes(n *node.Node) bool {
	note := inside.Host(n).Note.Load()
	return note != nil && note.NonVoter
}

// chaosRun is one call of Chaos.
type chaosRun struct {
	*Cluster
	service  Service
	services []runningService // by node
	log      []string
}

type runningService struct {
	cancel context.CancelFunc
	done   <-chan struct{}
}

func (r *chaosRun) start(ctx context.Context, i int) {
	ctx, cancel := context.WithCancel(ctx)
	done, n := make(chan struct{}), r.nodes[i]
	go func() {
		defer close(done)
		if r.service != nil {
			r.service(ctx, i, n)
		}
	}()
	r.services[i] = runningService{cancel, done}
}

// stop ends the contexts of the nodes' services together, and waits for the services to return.
func (r *chaosRun) stop(nodes ...int) {
	r.t.Helper()
	for _, i := range nodes {
		r.services[i].cancel()
	}
	for _, i := range nodes {
		select {
		case <-r.services[i].done:
		case <-time.After(patience):
			r.t.Fatalf("nodetest: the service on n%d did not return within %v after its context ended", i, patience)
		}
	}
}

func (r *chaosRun) awaitLeader(ctx context.Context) int {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return r.Index(r.WaitLeader(ctx))
}

// inject causes f, waits for its length and undoes it.
func (r *chaosRun) inject(ctx context.Context, f Fault) {
	r.t.Helper()
	i := f.Nodes[0]
	rest := slices.DeleteFunc(r.all(), func(j int) bool { return slices.Contains(f.Nodes, j) })

	switch f.Kind {
	case FaultKillLeader, FaultCrash, FaultCrashAll:
		for _, j := range f.Nodes {
			r.Isolate(j) // Crash takes one node after another, and the later ones must not work on meanwhile
		}
		r.Crash(f.Nodes...)
		r.restartAfter(ctx, f)

	case FaultLeave:
		r.leave(ctx, i)
		r.restartAfter(ctx, f)

	case FaultPartition:
		r.Partition(f.Nodes, rest)
		time.Sleep(f.Length)
		r.Heal()

	case FaultOneWay:
		for _, from := range f.Nodes {
			for _, to := range rest {
				r.OneWay(from, to)
			}
		}
		time.Sleep(f.Length)
		r.Heal()

	case FaultDelay:
		r.degrade(i, f.Delay, 0)
		time.Sleep(f.Length)
		r.degrade(i, 0, 0)

	case FaultLoss:
		r.degrade(i, 0, lossRate)
		time.Sleep(f.Length)
		r.degrade(i, 0, 0)

	case FaultPause:
		r.Pause(i, f.Length)
		time.Sleep(f.Length)
	}
}

func (r *chaosRun) leave(ctx context.Context, i int) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := r.nodes[i].Leave(ctx); err != nil {
		r.t.Errorf("nodetest: Leave of n%d: %v", i, err)
	}
}

// restartAfter ends the services of the nodes that f has stopped, and starts both again when f is over.
func (r *chaosRun) restartAfter(ctx context.Context, f Fault) {
	r.t.Helper()
	r.stop(f.Nodes...)
	time.Sleep(f.Length)
	r.Restart(f.Nodes...)
	for _, i := range f.Nodes {
		r.start(ctx, i)
	}
}

// degrade gives the links from and to node i the test's own rules, with more delay, jitter and loss.
func (r *chaosRun) degrade(i int, delay time.Duration, loss float64) {
	for j := range r.nodes {
		for _, link := range [][2]int{{i, j}, {j, i}} {
			rule, ok := r.links[link]
			if !ok {
				rule = r.link
			}
			rule.Delay, rule.Jitter = rule.Delay+delay, rule.Jitter+delay/2
			rule.Drop += (1 - rule.Drop) * loss
			r.net.Set(r.addr(link[0]), r.addr(link[1]), atLeast(rule))
		}
	}
}

// settle waits until every node is ready.
func (r *chaosRun) settle(ctx context.Context) {
	r.t.Helper()
	r.Heal()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i, n := range r.nodes {
		if err := n.Ready(ctx); err != nil {
			r.t.Fatalf("nodetest: n%d is not ready after the last fault: %v", i, err)
		}
	}
}
