package transport

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport/internal/tunnel"
)

const (
	maxRelays = 16

	// relayHeadStart is how long a relay is tried alone. The address of a replaced node is often silent.
	relayHeadStart = 250 * time.Millisecond

	// balancerTries is how often a single silent address is dialed within dialTimeout.
	balancerTries = 3
)

var errNoRelay = errors.New("no node has been reached that could relay")

// openRelayed opens a tunnel to a member through the first of the relays that reaches it or, without a name, to that
// relay. If none does, it returns the first error, because a relay that answers fails sooner than a silent one.
func (t *Transport) openRelayed(ctx context.Context, relays []netip.AddrPort, name string) (*tunnel.Conn, error) {
	if len(relays) == 0 {
		return nil, errNoRelay
	}

	headStart, repeats := relayHeadStart, len(relays) == 1
	if repeats { // it may be a load balancer, which chooses a backend for each connection
		headStart, relays = dialTimeout/balancerTries, slices.Repeat(relays, balancerTries)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened, failures := make(chan *tunnel.Conn, len(relays)), make(chan error, len(relays))
	older := t.tcp.knownRelays()
	var attempts sync.WaitGroup

	for _, relay := range relays {
		failed := make(chan struct{})
		attempts.Go(func() {
			c, err := t.openTunnel(ctx, relay, tunnel.RequestQUIC, name)
			if err == nil && name == "" {
				t.tcp.addRelay(relay, older)
			} else if err == nil || !repeats {
				t.tcp.rankRelay(relay, err == nil)
			}

			if err != nil {
				failures <- err
				close(failed)
				return
			}
			opened <- c
			cancel()
		})

		if !wait.SleepOr(ctx, lag.Stretch(t, headStart), failed) || (repeats && len(failures) > 0) {
			break
		}
	}

	attempts.Wait()
	close(opened)
	first, ok := <-opened
	if !ok {
		return nil, <-failures
	}
	// Several attempts can succeed before the cancellation reaches them.
	for spare := range opened {
		spare.Close()
	}

	return first, nil
}

func (s *tunnels) knownRelays() []netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.relays)
}

// rankRelay makes addr the first relay to be tried if it has worked, and otherwise the last.
func (s *tunnels) rankRelay(addr netip.AddrPort, worked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := slices.DeleteFunc(s.relays, func(a netip.AddrPort) bool { return a == addr })
	others = others[:min(len(others), maxRelays-1)]
	if worked {
		s.relays = slices.Insert(others, 0, addr)
	} else {
		s.relays = append(others, addr)
	}
}

// addRelay ranks a seed that has answered. It goes behind the first relay and the seeds that have answered sooner,
// because it may be far away, and before the other older relays, because those may have been replaced.
func (s *tunnels) addRelay(addr netip.AddrPort, older []netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.relays, addr) {
		return
	}
	others := s.relays[:min(len(s.relays), maxRelays-1)]
	at := min(1, len(others))
	for at < len(others) && !slices.Contains(older, others[at]) {
		at++
	}
	s.relays = slices.Insert(others, at, addr)
}
