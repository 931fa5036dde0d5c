package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// maxProblems is how many seed problems one message lists.
const maxProblems = 16

var errTooManySeeds = fmt.Errorf("only the first %d seeds of a source are used", maxSeeds)

// noAddress is a definite answer that a seed has no usable address, with the reason. Unlike after
// other errors, the last good answer is dropped.
type noAddress string

func (e noAddress) Error() string { return string(e) }

// seedError names the line or the host of a source that an error is about.
type seedError struct {
	where string
	err   error
}

func (e *seedError) Error() string { return e.where + ": " + e.err.Error() }
func (e *seedError) Unwrap() error { return e.err }

// whyUnusable says why a node at own cannot dial a, or returns "". A cluster speaks one IP version,
// because gossip carries one address a node: "localhost" must not count as two seeds. If own is
// zero, either version will do.
func whyUnusable(a, own netip.AddrPort) string {
	switch ip := a.Addr().Unmap(); {
	case !a.IsValid() || a.Port() == 0:
		return "lacks a host or a port"
	case ip.IsUnspecified():
		return "is a wildcard, which cannot be dialed"
	case ip.IsMulticast():
		return "is a multicast address: use lan://"
	case a.Addr().Zone() != "":
		return "has an IPv6 zone, which gossip cannot carry"
	case own.IsValid() && ip.Is4() != own.Addr().Is4():
		return fmt.Sprintf("has another IP version than this node's address %v", own)
	}
	return ""
}

// unusable returns an error for each of addrs that a node at own cannot dial.
func unusable(addrs []netip.AddrPort, own netip.AddrPort) (errs []error) {
	for _, a := range addrs {
		if why := whyUnusable(a, own); why != "" {
			errs = append(errs, noAddress(fmt.Sprintf("%v %s", a, why)))
		}
	}
	return errs
}

// problem is one reason why a source, or a part of it, cannot be used.
type problem struct {
	text string
	key  string // the same in every round while the problem lasts
}

// problemsOf lists the single errors in err.
func problemsOf(where string, err error) (all []problem) {
	switch e := err.(type) { //nolint:errorlint // it walks the tree of errors itself
	case nil:
		return nil
	case *seedError:
		return problemsOf(where+e.where+": ", e.err)
	case noAddress:
		return []problem{{where + e.Error(), where + e.Error()}}
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			all = append(all, problemsOf(where, part)...)
		}
		return all
	}
	// Other texts may differ each time, by a source port or a request ID.
	return []problem{{where + display.Text(err.Error()), where}}
}

// definite reports whether err says only that there are no addresses.
func definite(err error) bool {
	switch e := err.(type) { //nolint:errorlint // it walks the tree of errors itself
	case noAddress:
		return true
	case *seedError:
		return definite(e.err)
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(part error) bool { return !definite(part) })
	}
	return false
}

func listProblems(texts []string) string {
	if more := len(texts) - maxProblems; more > 0 {
		texts = append(texts[:maxProblems:maxProblems], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, "; ")
}

// reportSeeds logs the problems that are new in this round, and keeps all for [List.SeedError].
func (s *seeker) reportSeeds() {
	var all []string
	for _, from := range s.sources {
		var texts, fresh []string
		lasting := map[string]bool{}
		for _, p := range from.problems {
			texts = append(texts, p.text)
			lasting[p.key] = true
			if !from.logged[p.key] {
				fresh = append(fresh, p.text)
			}
		}
		from.logged = lasting
		name := "seed " + display.Quote(from.name) + ": "
		if len(fresh) > 0 {
			s.list.logs.say(line{level: slog.LevelWarn, text: name + listProblems(fresh)})
		}
		if len(texts) > 0 {
			all = append(all, name+listProblems(texts))
		}
	}
	text := display.Text(listProblems(all))
	s.list.seedProblems.Store(&text)
}

// SeedError names the seeds that could not be used in the last round of discovery, each with the
// reason, or returns nil. A seed that has an address and does not answer is not among them.
func (l *List) SeedError() error {
	if text := l.seedProblems.Load(); text != nil && *text != "" {
		return errors.New(*text)
	}
	return nil
}
