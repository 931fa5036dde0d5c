package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
)

// Discoverer finds addresses of nodes by means of its own: a cloud's API, a database.
// An empty answer without an error means that nobody was found yet. It is asked again
// and again, one call at a time; an answer later than 3 s, when ctx ends, is an error.
// Its own node's address may be among the answers.
type Discoverer interface {
	Discover(ctx context.Context) ([]netip.AddrPort, error)
}

const (
	askTimeout = 3 * time.Second
	askGrace   = 100 * time.Millisecond // for what was found when that is over
	keepAnswer = 5 * time.Minute        // a good answer stands in for errors this long
	maxSeeds   = 1024                   // addresses that one source may name
)

// source is a Discoverer with its last good answer: a name server that is down for a
// moment must not make the seeds disappear.
type source struct {
	name string // for the log
	from Discoverer
	last []netip.AddrPort
	at   time.Time

	problems []problem       // of the last answer
	logged   map[string]bool // keys of the problems that were logged and still last

	calls sync.WaitGroup // one at most
	busy  atomic.Bool    // there is one

	lookups lookups
}

// wait waits for the source's goroutines, after the context of ask has ended.
func (s *source) wait() {
	s.calls.Wait()
	s.lookups.running.Wait()
}

// ask returns the present answer or, when there is only an error, the last good one
// with it. An answer may be in part: addresses and an error. DNS lookups that take longer
// than askTimeout continue under ctx, for a later call.
func (s *source) ask(ctx context.Context, own netip.AddrPort) ([]netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(s.lookups.beginRound(ctx), askTimeout)
	defer cancel()
	found, err := s.discover(ctx, own)
	if len(found) > maxSeeds {
		found, err = found[:maxSeeds], errors.Join(err, noAddress(errTooManySeeds.Error()))
	}
	s.problems = problemsOf("", err)
	if _, builtIn := s.from.(finder); !builtIn {
		s.problems = append(s.problems, problemsOf("", errors.Join(unusable(found, own)...))...)
	}
	switch {
	// A partial answer is better than none and newer than the last.
	case err == nil || definite(err) || len(found) > 0:
		s.last, s.at = found, time.Now()
	// Not for ever: addresses are given to others, and a majority of seeds that no longer exist
	// could never be met.
	case time.Since(s.at) > keepAnswer:
		s.last = nil
	}
	if err != nil {
		err = fmt.Errorf("discover by %s: %w", s.name, err)
	}
	return s.last, err
}

// discover makes one call, on a goroutine of its own: the code is the user's, and if it does not
// look at ctx it must not hold up the other sources.
func (s *source) discover(ctx context.Context, own netip.AddrPort) ([]netip.AddrPort, error) {
	if s.busy.Swap(true) {
		return nil, errors.New("the last call goes on, although its ctx has ended")
	}
	answers := make(chan answer, 1)
	s.calls.Go(func() {
		found, err := find(ctx, s.from, own)
		s.busy.Store(false)
		answers <- answer{found, err}
	})
	select {
	case a := <-answers:
		return a.found, a.err
	case <-ctx.Done():
	}
	select {
	case a := <-answers: // what was found until then
		return a.found, a.err
	case <-time.After(askGrace):
		return nil, context.Cause(ctx)
	}
}

// answer is that of one call.
type answer struct {
	found []netip.AddrPort
	err   error
}

// finder is a built-in source. It reports the seeds that have no address that a node at own can dial.
type finder interface {
	find(ctx context.Context, own netip.AddrPort) ([]netip.AddrPort, error)
}

var _ = []finder{host{}, srv(""), file("")}

// find asks d. It makes a panic of the user's code an error: it would end the process.
func find(ctx context.Context, d Discoverer, own netip.AddrPort) (found []netip.AddrPort, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	if f, ok := d.(finder); ok {
		return f.find(ctx, own)
	}
	return d.Discover(ctx)
}

// askAll asks all sources at once. The addresses come sorted, each once; those that
// this node cannot dial are left out: see whyUnusable.
func askAll(ctx context.Context, sources []*source, own netip.AddrPort) ([]netip.AddrPort, error) {
	answers := make([][]netip.AddrPort, len(sources))
	errs := make([]error, len(sources))
	var wg sync.WaitGroup
	for i, s := range sources {
		wg.Go(func() { answers[i], errs[i] = s.ask(ctx, own) })
	}
	wg.Wait()
	var all []netip.AddrPort
	for _, a := range slices.Concat(answers...) {
		// IPv4 in its own form, or one address written in two ways would count as two seeds.
		if a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port()); whyUnusable(a, own) == "" {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all), errors.Join(errs...)
}

// CheckSeed tells whether join holds one or more seeds in the forms of Config.Join. Nothing is
// resolved.
func CheckSeed(join string) error {
	seeds := address.Seeds(join)
	if len(seeds) == 0 {
		return fmt.Errorf("seed %s is empty: use host:port", display.Quote(join))
	}
	_, err := sourcesOf(seeds)
	return err
}

// ResolveSeeds returns the addresses that the seeds in join have at this moment, of both IP versions,
// sorted. It takes about 6 s at most and contacts no node. Seeds that cannot be used are left out: a
// [List] reports them.
func ResolveSeeds(ctx context.Context, join []string) []netip.AddrPort {
	sources, _ := sourcesOf(address.Seeds(join...))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the lookups that still run
	found, err := askAll(ctx, sources, netip.AddrPort{})
	if len(found) == 0 && errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		found, _ = askAll(ctx, sources, netip.AddrPort{}) // a second name server answers after 5 s
	}
	return found
}

// sourcesOf returns a source for each distinct valid seed, and an error for the invalid ones.
func sourcesOf(seeds []string) (sources []*source, err error) {
	var errs []error
	for i, seed := range seeds {
		if slices.Contains(seeds[:i], seed) {
			continue
		}
		if d, err := sourceOf(seed); err != nil {
			errs = append(errs, fmt.Errorf("seed %s: %w", display.Quote(seed), err))
		} else {
			sources = append(sources, &source{name: seed, from: d})
		}
	}
	return sources, errors.Join(errs...)
}

// sourceOf reads one seed, as address.Seeds returns it.
func sourceOf(join string) (Discoverer, error) {
	scheme, rest, some := strings.Cut(join, "://")
	if !some {
		return hostOf(join)
	}
	if strings.Contains(scheme, "=") {
		return nil, errNamedSeed
	}
	switch scheme {
	case "dns":
		return hostOf(strings.Trim(rest, "/")) // gRPC writes dns:///name:port
	case "srv":
		if rest = strings.Trim(rest, "/"); rest == "" {
			return nil, errors.New("want srv://_service._udp.name")
		}
		return srv(rest), nil
	case "file":
		return fileOf(rest)
	case "lan":
		if rest != "" {
			return nil, errors.New("want lan:// and nothing after it")
		}
		return lan{}, nil
	}
	return nil, errors.New("want host:port, dns://name:port, srv://_service._udp.name, file:///path or lan://")
}

// lan is "lan://", until the start puts a beacon in its place.
type lan struct{}

func (lan) Discover(context.Context) ([]netip.AddrPort, error) { return nil, nil }

// host is "host:port" and "dns://name:port": every address that the name has now.
type host struct {
	name string
	port uint16
}

// errNamedSeed is about a seed in the form of etcd's --initial-cluster, or of Kafka's list of voters.
const errNamedSeed = noAddress(`a seed takes no "id@" or "name=" prefix: use host:port`)

// hostOf looks at the form only. A name that nobody can resolve yet is no mistake: in many clusters
// it comes to be with the first node.
func hostOf(s string) (Discoverer, error) {
	name, port, err := address.HostPort(s)
	switch {
	case err != nil && (filepath.IsAbs(s) || strings.HasPrefix(s, "./") || strings.HasPrefix(s, "../") || strings.HasPrefix(s, "~/")):
		return nil, errors.New("it is a path: name a seed file as file:///absolute/path")
	case err != nil && strings.Contains(s, "="):
		return nil, errNamedSeed
	case err != nil:
		return nil, err
	case name == "":
		return nil, errors.New("the host is missing: use host:port")
	case port == 0:
		return nil, errors.New("use host:port, with a port from 1 to 65535")
	}
	return host{name, port}, nil
}

// Discover resolves the name on every call, because pods move.
func (h host) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	return h.find(ctx, netip.AddrPort{})
}

func (h host) find(ctx context.Context, own netip.AddrPort) (out []netip.AddrPort, err error) {
	ips, err := h.lookup(ctx, net.DefaultResolver)
	for _, ip := range ips {
		out = append(out, netip.AddrPortFrom(ip.Unmap(), h.port))
	}
	if errs := unusable(out, own); len(errs) > 0 && len(errs) == len(out) {
		return nil, errs[0]
	}
	return out, err
}

func (h host) lookup(ctx context.Context, resolver *net.Resolver) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(h.name); err == nil {
		return []netip.Addr{ip}, nil
	}
	if strings.ContainsAny(h.name, "=@") {
		return nil, errNamedSeed
	}
	if strings.ContainsFunc(h.name, func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.N, unicode.M) && !strings.ContainsRune("._-", r)
	}) {
		return nil, noAddress("the host is neither a name nor an IP address")
	}
	found, err := lookUp(ctx, question{name: h.name}, func(ctx context.Context) (records, error) {
		ips, err := resolver.LookupNetIP(ctx, "ip", h.name)
		return records{ips: ips}, err
	})
	if gone, ok := errors.AsType[*net.DNSError](err); ok && gone.IsNotFound {
		return nil, noAddress("no such host") // also a headless service without pods
	}
	return found.ips, err
}

// srv is "srv://_service._udp.name": the targets of its SRV records (RFC 2782).
// Priority and weight mean nothing to a node that wants to meet all.
type srv string

// Discover resolves the targets, too, since the records name hosts. One that cannot be resolved
// hides none of the others.
func (s srv) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	return s.find(ctx, netip.AddrPort{})
}

func (s srv) find(ctx context.Context, own netip.AddrPort) ([]netip.AddrPort, error) {
	found, err := lookUp(ctx, question{name: string(s), srv: true}, func(ctx context.Context) (records, error) {
		_, targets, err := net.DefaultResolver.LookupSRV(ctx, "", "", string(s))
		return records{targets: targets}, err
	})
	// No records yet: the same as for a host.
	if gone, ok := errors.AsType[*net.DNSError](err); ok && gone.IsNotFound {
		return nil, noAddress("the name has no SRV records")
	}
	var targets []Discoverer
	for _, r := range found.targets {
		targets = append(targets, listedSeed{"target " + display.Quote(r.Target), host{r.Target, r.Port}, own})
	}
	out, e := resolve(ctx, targets)
	return out, errors.Join(err, e)
}

// maxLookups bounds the names of one source that are looked up at once.
const maxLookups = 64

// resolve finds the addresses of all hosts, in their order. They are looked up at once, because
// one whose name server is silent takes all the time that there is.
func resolve(ctx context.Context, hosts []Discoverer) ([]netip.AddrPort, error) {
	found, errs := make([][]netip.AddrPort, len(hosts)), make([]error, len(hosts))
	places := make(chan struct{}, maxLookups)
	var wg sync.WaitGroup
	for i, h := range hosts {
		places <- struct{}{}
		wg.Go(func() {
			found[i], errs[i] = h.Discover(ctx)
			<-places
		})
	}
	wg.Wait()
	return slices.Concat(found...), errors.Join(errs...)
}
