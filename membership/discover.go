package membership

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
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

	calls sync.WaitGroup // one at most
	busy  atomic.Bool    // there is one
}

// ask returns the present answer or, when there is only an error, the last good one
// with it. An answer may be in part: addresses and an error.
func (s *source) ask(ctx context.Context) ([]netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found, err := s.discover(ctx)
	switch {
	// A partial answer is better than none and newer than the last.
	case err == nil || len(found) > 0:
		s.last, s.at = found[:min(len(found), maxSeeds)], time.Now()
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
func (s *source) discover(ctx context.Context) ([]netip.AddrPort, error) {
	if s.busy.Swap(true) {
		return nil, errors.New("the last call goes on, although its ctx has ended")
	}
	answers := make(chan answer, 1)
	s.calls.Go(func() {
		found, err := discover(ctx, s.from)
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

// discover makes a panic of the user's code an error: it would end the process.
func discover(ctx context.Context, d Discoverer) (found []netip.AddrPort, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return d.Discover(ctx)
}

// askAll asks all sources at once. The addresses come sorted, each once; those that
// this node cannot dial are left out: see usable.
func askAll(ctx context.Context, sources []*source, own netip.AddrPort) ([]netip.AddrPort, error) {
	answers := make([][]netip.AddrPort, len(sources))
	errs := make([]error, len(sources))
	var wg sync.WaitGroup
	for i, s := range sources {
		wg.Go(func() { answers[i], errs[i] = s.ask(ctx) })
	}
	wg.Wait()
	var all []netip.AddrPort
	for _, a := range slices.Concat(answers...) {
		// IPv4 in its own form, or one address written in two ways would count as two seeds.
		if a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port()); usable(a, own) {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all), errors.Join(errs...)
}

// usable says whether a can be a node of our cluster. A cluster speaks one IP version,
// because gossip carries one address a node: "localhost" must not count as two seeds.
func usable(a, own netip.AddrPort) bool {
	return a.IsValid() && a.Port() != 0 && a.Addr().Zone() == "" && !a.Addr().IsUnspecified() &&
		!a.Addr().IsMulticast() && a.Addr().Is4() == own.Addr().Is4()
}

// CheckSeed tells whether join is one of the forms of Config.Join. It looks at the
// text only: nothing is resolved.
func CheckSeed(join string) error {
	if _, err := sourceOf(join); err != nil {
		return fmt.Errorf("seed %q: %w", join, err)
	}
	return nil
}

// sourceOf reads one form of Config.Join.
func sourceOf(join string) (Discoverer, error) {
	scheme, rest, some := strings.Cut(join, "://")
	if !some {
		return hostOf(join)
	}
	switch scheme {
	case "dns":
		return hostOf(rest)
	case "srv":
		if rest == "" {
			return nil, errors.New("want srv://_service._udp.name")
		}
		return srv(rest), nil
	case "file":
		// Relative to what would depend on where the process was started.
		if !filepath.IsAbs(rest) {
			return nil, errors.New("want file:///absolute/path")
		}
		return file(rest), nil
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

// hostOf looks at the form only. A name that nobody can resolve yet is no mistake: in many clusters
// it comes to be with the first node.
func hostOf(s string) (Discoverer, error) {
	name, p, err := net.SplitHostPort(s)
	port, bad := strconv.ParseUint(p, 10, 16)
	if err != nil || bad != nil || port == 0 || name == "" {
		return nil, errors.New("use host:port, with a port from 1 to 65535")
	}
	return host{name, uint16(port)}, nil
}

// Discover resolves the name on every call, because pods move.
func (h host) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	if a, err := netip.ParseAddr(h.name); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(a, h.port)}, nil
	}
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", h.name)
	if gone, ok := errors.AsType[*net.DNSError](err); ok && gone.IsNotFound {
		return nil, nil // a headless service without ready pods has no name
	}
	var out []netip.AddrPort
	for _, a := range addrs {
		out = append(out, netip.AddrPortFrom(a, h.port))
	}
	return out, err
}

// srv is "srv://_service._udp.name": the targets of its SRV records (RFC 2782).
// Priority and weight mean nothing to a node that wants to meet all.
type srv string

// Discover resolves the targets, too, since the records name hosts. One that cannot be resolved
// hides none of the others.
func (s srv) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", string(s))
	// No records yet: the same as for a host.
	if gone, ok := errors.AsType[*net.DNSError](err); ok && gone.IsNotFound {
		return nil, nil
	}
	var targets []Discoverer
	for _, r := range records {
		targets = append(targets, host{r.Target, r.Port})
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

// file is "file:///path": one host:port a line, "#" starts a comment. It is read on
// every call. A missing file means that nobody has written it yet.
type file string

// Discover reads the file as it is now, so that whoever writes it needs to restart
// nobody.
func (f file) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	in, err := os.Open(string(f))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return fromLines(ctx, in)
}

// fromLines finds the addresses of all hosts that a text names. A bad line costs that line:
// the others must still be found, or one typing error would take the whole file out of use.
func fromLines(ctx context.Context, in io.Reader) (out []netip.AddrPort, err error) {
	// 1 MiB holds more than maxSeeds lines; a file that grows without end is not ours.
	lines := bufio.NewScanner(io.LimitReader(in, 1<<20))
	var hosts []Discoverer
	for lines.Scan() {
		text, _, _ := strings.Cut(lines.Text(), "#")
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		h, e := hostOf(text)
		if e != nil {
			err = errors.Join(err, fmt.Errorf("line %q: %w", text, e))
			continue
		}
		hosts = append(hosts, h)
	}
	out, e := resolve(ctx, hosts)
	return out, errors.Join(err, lines.Err(), e)
}
