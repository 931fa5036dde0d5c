package fleettest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

const (
	sessionTTL     = 3 * time.Second
	backupInterval = 3 * time.Second
	maxAddresses   = 60
)

// listKind says how the nodes find each other.
type listKind string

const (
	service     listKind = "a service"            // follows the pods, which may get new addresses
	fullJoin    listKind = "Join with all nodes"  // fixed machines
	partialJoin listKind = "Join with some nodes" // fixed machines, of which Join names the first three
)

// setup is what stays the same during a test.
type setup struct {
	size         int // pods that may vote
	nonVoters    int
	list         listKind
	store        bool
	conditional  bool // the store has conditional writes
	strict       bool
	joinComplete bool
	latencies    bool // each direction of each link has its own
	clocks       bool // each machine's wall clock has its own offset
	idle         bool // the pods do not run the checker, because the test does its own checking
	configure    func(*node.Config)
}

func (s setup) String() string {
	return fmt.Sprintf("%d nodes and %d non-voters, %s, store %t, conditional writes %t, Strict %t, JoinComplete %t, unequal latencies %t, clock offsets %t",
		s.size, s.nonVoters, s.list, s.store, s.conditional, s.strict, s.joinComplete, s.latencies, s.clocks)
}

// fleet is a platform with its pods, network and backup store. Only the test's goroutine uses the
// fields that are not safe for concurrent use.
type fleet struct {
	setup
	t        *testing.T
	rand     *rand.Rand
	net      *memnet.Net
	bucket   *bucket
	journal  *journal
	exposure *exposure
	checker  *checker
	faults   sync.WaitGroup // ends the faults

	seeds    *seedList // of the next pods
	level    int       // of the next pods' build; 0 is the current one
	disks    bool      // the next pods have directories
	pods     []*pod    // that the platform keeps running
	machines []machine // that were ever used
	names    int
}

// machine is an address and the wall clock behind it.
type machine struct {
	addr   string
	offset time.Duration
}

func address(i int) string { return fmt.Sprintf("127.0.0.%d:7946", i+1) }

// simulate runs test on an empty fleet in fake time, and prints the events and the log if it fails.
func simulate(t *testing.T, seed uint64, s setup, test func(*fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // tokens follow the clock
		f := &fleet{setup: s, t: t, rand: rand.New(rand.NewPCG(seed, 1)), net: memnet.New(seed), bucket: newBucket(), journal: &journal{}, seeds: &seedList{}}
		f.exposure = &exposure{setup: s}
		f.checker = newChecker(f)
		f.net.SetAll(memnet.Rule{Delay: time.Millisecond})
		f.journal.event("%v", s)
		defer f.close()
		test(f)
	})
}

func (f *fleet) close() {
	if events, log := f.journal.read(); f.t.Failed() || *printLog {
		f.t.Logf("events:\n%s\nlog:\n%s", events, log)
	}
	f.stop(sigkill, f.pods...)
	f.faults.Wait()
	time.Sleep(time.Hour) // lets the timers of closed connections expire
}

// newMachine returns an address that no pod has had.
func (f *fleet) newMachine() machine {
	m := machine{addr: address(len(f.machines))}
	if f.clocks {
		m.offset = time.Duration(pick(f.rand, 0, 20, 900, 7200)*pick(f.rand, -1, 1)) * time.Second
	}
	for _, other := range f.machines {
		if f.latencies {
			f.net.Set(m.addr, other.addr, f.link())
			f.net.Set(other.addr, m.addr, f.link())
		}
	}
	f.machines = append(f.machines, m)
	return m
}

// link draws the latency of one direction.
func (f *fleet) link() memnet.Rule {
	return memnet.Rule{Delay: time.Duration(pick(f.rand, 1, 1, 5, 30, 80)) * time.Millisecond}
}

// wait lets the fleet's fake time pass.
func (*fleet) wait(d time.Duration) { time.Sleep(d) }

// voting returns the pods that may vote.
func (f *fleet) voting() []*pod {
	return slices.DeleteFunc(slices.Clone(f.pods), func(p *pod) bool { return p.nonVoter })
}

// some returns n of the pods that may vote, in random order.
func (f *fleet) some(n int) []*pod {
	pods := f.voting()
	f.rand.Shuffle(len(pods), func(i, j int) { pods[i], pods[j] = pods[j], pods[i] })
	return pods[:min(n, len(pods))]
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// journal keeps the platform's events, and the log of all nodes with the events in between.
type journal struct {
	mu          sync.Mutex
	events, log strings.Builder
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Write(b)
}

func (j *journal) event(format string, args ...any) {
	line := fmt.Sprintf("### %s %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events.WriteString(line)
	j.log.WriteString(line)
}

func (j *journal) read() (events, log string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.events.String(), j.log.String()
}
