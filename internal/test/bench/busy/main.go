// Busy measures what a host program with many computing goroutines costs the node that it embeds.
// Several processes each hold a lock, a leadership and a running task, and then begin to compute.
// It runs on Linux. From the repository root:
//
//	go -C internal/test/bench run ./busy -n 32 -time 120s
//
// The figures are in the last line. The exit status is 0 if everything was kept, 1 if something was
// lost, and 2 if it could not measure.
//
// The processes are named a, b, c and so on, and the voters come first. With -host, some or all of them
// run another program: etcdhost, or this one built against another checkout.
//
//	go -C internal/test/bench build -o "$PWD/etcdhost" ./busy/etcdhost
//	go -C internal/test/bench run ./busy -host "$PWD/etcdhost"
//
//	internal/test/bench/build-against CHECKOUT busy busy-old
//	go -C internal/test/bench run ./busy -host "$PWD/busy-old" -on a,b -lead a
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/busy/host"
	"github.com/clatter-go/clatter/internal/test/bench/child"
)

var (
	count     = flag.Int("n", 32, "computing goroutines in each busy process")
	burn      = flag.Bool("real", false, "really compute, instead of holding a P without using the CPU")
	only      = flag.String("only", "", "who computes: leader, follower (one), followers or nonvoters (default: all)")
	length    = flag.Duration("time", 30*time.Second, "how long to compute")
	kill      = flag.Bool("kill", false, "kill the first leader after a third of the time, and count the survivors")
	procs     = flag.Int("procs", 2, "GOMAXPROCS of each process")
	voters    = flag.Int("voters", 3, "processes that vote")
	nonVoters = flag.Int("nonvoters", 0, "further processes that do not vote")
	program   = flag.String("host", "", "`program` that the processes run instead of this one")
	on        = flag.String("on", "", "`names` of the processes that run -host, separated by commas (default: all)")
	lead      = flag.String("lead", "", "`name` of the voter that leads when the load begins (default: whichever is elected)")
	wan       = flag.Bool("wan", false, "use the WAN pace instead of the default")
	port      = flag.Int("port", 29000, "the first loopback port; a clatter process takes one, and an etcd process two")
	verbose   = flag.Bool("v", false, "show the logs of the nodes")
)

func main() {
	flag.Parse()
	var lost bool
	var err error
	switch {
	case child.Is():
		err = host.Run(startClatter)
	case !validFlags():
		flag.Usage()
		os.Exit(2)
	default:
		lost, err = measure()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "busy:", err)
		os.Exit(2)
	}
	if lost {
		os.Exit(1)
	}
}

func validFlags() bool {
	if *voters < 1 || *nonVoters < 0 || *voters+*nonVoters > 26 {
		return false
	}
	for _, name := range chosen() {
		if *program == "" || !slices.Contains(names(), name) {
			return false
		}
	}
	return flag.NArg() == 0 && *count >= 0 && *length > 0 && *procs > 0 &&
		(*lead == "" || slices.Contains(names()[:*voters], *lead)) &&
		(slices.Contains([]string{"", "leader", "follower", "followers"}, *only) || (*only == "nonvoters" && *nonVoters > 0))
}

func names() (all []string) {
	for i := range *voters + *nonVoters {
		all = append(all, host.Name(i))
	}
	return all
}

// chosen returns the names in -on.
func chosen() []string { return strings.FieldsFunc(*on, func(r rune) bool { return r == ',' }) }

func programOf(name string) string {
	if *on == "" || slices.Contains(chosen(), name) {
		return *program
	}
	return ""
}

// computes reports whether the process with that number is busy.
func computes(number, leader int) bool {
	switch *only {
	case "leader":
		return number == leader
	case "follower":
		return number == (leader+1)%*voters
	case "followers":
		return number != leader && number < *voters
	case "nonvoters":
		return number >= *voters
	}
	return true
}

func measure() (lost bool, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, *length+2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "busy")
	if err != nil {
		return false, err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(dir)) }()

	var children []*child.Process
	for i, name := range names() {
		c, err := child.Start(ctx, name, programOf(name), *procs)
		if err != nil {
			return false, err
		}
		defer c.Stop()
		children = append(children, c)
		o := host.Order{Number: i, Voters: *voters, NonVoters: *nonVoters, Port: *port, Dir: dir, Lead: *lead, WAN: *wan, Verbose: *verbose}
		if err := child.Send(c, o); err != nil {
			return false, err
		}
	}
	before, err := child.Collect[host.Report](children)
	if err != nil {
		return false, err
	}
	first := latest(before)
	leader := slices.Index(names(), first.Leader)
	if leader < 0 {
		return false, fmt.Errorf("no leader in term %d, before the load", first.Term)
	}
	var numbers []int // of the processes that will report
	for i, c := range children {
		o := host.Order{Real: *burn, Time: *length}
		if computes(i, leader) {
			o.Goroutines = *count
		}
		if err := child.Send(c, o); err != nil {
			return false, err
		}
		numbers = append(numbers, i)
	}
	if *kill {
		defer time.AfterFunc(*length/3, children[leader].Kill).Stop()
		children, numbers = slices.Delete(children, leader, leader+1), slices.Delete(numbers, leader, leader+1)
	}
	after, err := child.Collect[host.Report](children)
	if err != nil {
		return false, err
	}
	return summarize(first, leader, numbers, after), nil
}

// summarize prints a line for each process and one for all, and reports whether anything was lost.
func summarize(first host.Report, leader int, numbers []int, after []host.Report) (lost bool) {
	var sum host.Report
	puts := map[bool][]time.Duration{}
	for i, r := range after {
		name, busy := host.Name(numbers[i]), computes(numbers[i], leader)
		fmt.Printf("%s: busy=%t led_before=%t leads=%t holds_lost=%d attempts_cancelled=%d failed_calls=%d/%d put_ms=%s sched_delay_ms=%s\n",
			name, busy, name == first.Leader, name == r.Leader, r.Lost, r.Cancelled, r.Failed, len(r.Puts), spread(r.Puts), spread(r.Delays))
		sum.Lost += r.Lost
		sum.Cancelled += r.Cancelled
		sum.Failed += r.Failed
		puts[busy] = append(puts[busy], r.Puts...)
		if busy {
			sum.Delays = append(sum.Delays, r.Delays...)
		}
	}
	fmt.Printf("n=%d holds_lost=%d attempts_cancelled=%d new_terms=%d failed_calls=%d/%d p50/p99: put_busy_ms=%s put_idle_ms=%s sched_delay_ms=%s\n",
		*count, sum.Lost, sum.Cancelled, latest(after).Term-first.Term, sum.Failed, len(puts[true])+len(puts[false]),
		spread(puts[true]), spread(puts[false]), spread(sum.Delays))
	return sum.Lost+sum.Cancelled > 0
}

func latest(all []host.Report) host.Report {
	return slices.MaxFunc(all, func(a, b host.Report) int { return cmp.Compare(a.Term, b.Term) })
}

// spread returns p50/p99 in milliseconds. Of up to 100 samples, p99 is the largest.
func spread(d []time.Duration) string {
	if len(d) == 0 {
		return "-"
	}
	slices.Sort(d)
	return fmt.Sprintf("%d/%d", d[len(d)/2].Milliseconds(), d[len(d)*99/100].Milliseconds())
}
