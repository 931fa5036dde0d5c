package matrix

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

var webSeed = flag.Uint64("matrix.seed", 1, "the seed that chooses which calls the column web_traffic abandons, and when")

// The course of the column, from the first request.
const (
	stallBegins    = 2*time.Second - burstInterval/2 // between two bursts
	stallEnds      = stallBegins + 3*time.Second
	recoveredAt    = stallEnds + 5*time.Second
	trafficEnds    = recoveredAt + 2*time.Second
	requestTimeout = 1500 * time.Millisecond

	// Requests arrive in bursts, because those that share packets and commits cost far less to run.
	burstInterval = 250 * time.Millisecond

	webDelay  = 20 * time.Millisecond // of each link, one way
	webPrefix = "app/web/"
)

// A webLoad is a stream of requests to one application node.
type webLoad struct {
	app      int // the index of the node
	promise  string
	handler  func(s *webService, ctx context.Context, i int) error
	from, to time.Duration
	burst    int // the number of requests in each burstInterval
	timeout  time.Duration
	leaving  float64 // the share of clients that disconnect within three round trips
}

var webLoads = []webLoad{
	{app: 0, promise: "served", handler: (*webService).mixed, to: trafficEnds, burst: 15, timeout: requestTimeout, leaving: 0.05},
	{app: 1, promise: "served", handler: (*webService).mixed, to: trafficEnds, burst: 25, timeout: requestTimeout, leaving: 0.5},
	{app: 1, promise: "sheds", handler: (*webService).submit, to: trafficEnds, burst: 30, timeout: requestTimeout, leaving: 0.01},
	{ // More calls wait out the stall than a session may have unacknowledged answers.
		app: 0, promise: "served", handler: (*webService).put,
		from: stallBegins, to: stallEnds, burst: 360, timeout: 10 * time.Second, leaving: 0.001,
	},
}

func init() { column(condition{name: "web_traffic", allVote: true, run: serveWebTraffic}) }

// serveWebTraffic makes the application nodes serve requests beside the workload, while commits are
// unsteady. The cluster stalls once, and then has another leader. Half of the workload's own steps are abandoned too.
//
// The requests arrive at a fixed rate, and between 0.1% and 50% of them are abandoned. None may be refused, those
// whose client stays must succeed from recoveredAt on, and none of their locks may be left.
func serveWebTraffic(c *cell) {
	c.startAll()
	c.lead(c.a)
	c.addNames(2)
	c.warmUp()
	c.network.SetAll(memnet.Rule{Delay: webDelay})
	c.allow(timeouts...) // no call may be refused, and no lease may be lost
	c.allow(context.Canceled)

	var services []*webService
	for _, h := range c.apps() {
		services = append(services, newWebService(c, h))
	}

	var wg sync.WaitGroup
	c.abandoning.Store(true)
	for i, load := range webLoads {
		random := rand.New(rand.NewPCG(*webSeed, uint64(i)))
		wg.Go(func() { services[load.app%len(services)].serve(load, random) })
	}
	wg.Go(func() { workInTurns(c, trafficEnds, c.a, c.core) })
	elapse(stallBegins)
	c.network.Hold(c.a.addr(), stallEnds-stallBegins)
	c.network.Hold(c.core.addr(), stallEnds-stallBegins)
	c.stalled.Store(true)
	elapse(stallEnds - stallBegins)
	c.lead(c.core)
	c.stalled.Store(false)
	wg.Wait()
	c.abandoning.Store(false)

	err := poll(time.Now().Add(5*time.Second), func() error { return allFree(c.ctx(), c.core.node, webPrefix) })
	c.check("abandoned", err == nil, "%v", err)
	c.network.SetAll(fastLink)
}

// workInTurns lets hosts send and receive only every 20 to 100 ms, as with a busy disk or a CPU quota.
func workInTurns(c *cell, length time.Duration, hosts ...*host) {
	random := rand.New(rand.NewPCG(*webSeed, uint64(len(webLoads))))
	for end := time.Now().Add(length); time.Now().Before(end); {
		turn := time.Duration(20+random.IntN(80)) * time.Millisecond
		for _, h := range hosts {
			c.network.Hold(h.addr(), turn)
		}
		elapse(turn + time.Millisecond)
	}
}

// allFree returns an error if a lock with the prefix is held or awaited.
func allFree(ctx context.Context, n *node.Node, prefix string) error {
	for info, err := range n.Admin().Holds(ctx, prefix) {
		if err != nil {
			return err
		}
		if info.Holding+info.Waiting > 0 {
			return fmt.Errorf("a lock is not free: %+v", info)
		}
	}
	return nil
}

// abandonAtRandom calls cancel for half of the steps. The moment has a logarithmic distribution, so
// that it falls into the first calls of a step as well as into those that follow its work.
func abandonAtRandom(random *rand.Rand, cancel context.CancelFunc) {
	if random.IntN(2) == 0 {
		const earliest = webDelay / 2
		factor := math.Pow(float64(period/earliest), random.Float64())
		time.AfterFunc(time.Duration(factor*float64(earliest)), cancel)
	}
}

// A backend is what a node and a remote site both offer.
type backend interface {
	KV(prefix string) *kv.KV
	Counter(name string) *counter.Counter
	Mutex(name string) *lock.Mutex
}

// A webService makes one call for each request, with the request's context. It never calls Retry.
type webService struct {
	*cell
	backend   backend
	prefix    string
	fullQueue *workqueue.Queue[int]
}

// newWebService returns a service that shares the session of the workload on h.
func newWebService(c *cell, h *host) *webService {
	s := &webService{cell: c, backend: h.node, prefix: webPrefix + h.name + "/"}
	var queues workqueue.Host = h.node
	if c.feature.inbound {
		home := h.sites().At("home")
		s.backend, queues = home, home
	}

	// Only a node of the queue's own site can set its limit.
	own, err := workqueue.Open[int](c.core.node, s.prefix+"queue", workqueue.Config{MaxReady: 1})
	c.must(err)
	c.must(errOf(own.Submit(c.ctx(), 0)))
	s.fullQueue, err = workqueue.Open[int](queues, s.prefix+"queue", workqueue.Config{})
	c.must(err)
	return s
}

// serve starts requests at a fixed rate, whether or not earlier ones have ended, and waits for them.
func (s *webService) serve(load webLoad, random *rand.Rand) {
	var wg sync.WaitGroup
	defer wg.Wait()

	elapse(load.from)
	requests := 0
	for at := load.from; at < load.to; at += burstInterval {
		deadline := at + load.timeout
		mayTimeOut := deadline > stallBegins && deadline < recoveredAt+requestTimeout
		for range load.burst {
			i := requests
			requests++

			ctx, cancel := context.WithTimeout(s.t.Context(), load.timeout)
			leaves := random.Float64() < load.leaving
			if leaves {
				time.AfterFunc(time.Duration(random.Int64N(int64(6*webDelay))), cancel)
			}
			wg.Go(func() {
				defer cancel()
				err := load.handler(s, ctx, i)
				s.checkResult(load.promise, err, ctx.Err() != nil && (leaves || mayTimeOut))
			})
		}
		elapse(burstInterval)
	}
}

// checkResult checks the result of a request. Even one that may fail must not be refused.
func (s *webService) checkResult(promise string, err error, mayFail bool) {
	refused := isAny(err, refusals) || errors.Is(err, consensus.ErrOutcomeLost)
	s.check("no-refusal", !refused, "%v", err)
	s.check(promise, err == nil || refused || mayFail, "%v", err)
}

func (s *webService) key(i int) string { return fmt.Sprint(s.prefix, i%101) }

func (s *webService) put(ctx context.Context, i int) error {
	return errOf(s.backend.KV("").Put(ctx, s.key(i), nil))
}

func (s *webService) submit(ctx context.Context, i int) error {
	return except(errOf(s.fullQueue.Submit(ctx, i)), workqueue.ErrFull)
}

func (s *webService) mixed(ctx context.Context, i int) error {
	switch i % 5 {
	case 0:
		return errOf(s.backend.KV("").Swap(ctx, s.key(i), []byte("value")))
	case 1:
		return except(errOf(s.backend.KV("").Get(ctx, s.key(i))), kv.ErrNotFound)
	case 2:
		return errOf(s.backend.Counter(s.prefix+"hits").Add(ctx, 1))
	default:
		// All nodes use the same few locks, so that waiters are abandoned as well as holders.
		mutex := s.backend.Mutex(fmt.Sprint(webPrefix, "lock/", i%23))
		return mutex.Do(ctx, func(context.Context, *lock.Hold) error { return nil })
	}
}
