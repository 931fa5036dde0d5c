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
)

var errNoRelay = errors.New("no node has been reached that could relay")

// openRelayed opens a tunnel to a member through the first relay that reaches it. If none does, it returns the
// first error, because a relay that answers fails sooner than a silent one.
func (t *Transport) openRelayed(ctx context.Context, name string) (*tunnel.Conn, error) {
	relays := t.tcp.knownRelays()
	if len(relays) == 0 {
		return nil, errNoRelay
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened, failures := make(chan *tunnel.Conn, len(relays)), make(chan error, len(relays))
	var attempts sync.WaitGroup
	for _, relay := range relays {
		failed := make(chan struct{})
		attempts.Go(func() {
			c, err := t.openTunnel(ctx, relay, tunnel.RequestQUIC, name)
			t.tcp.rankRelay(relay, err == nil)
			if err != nil {
				failures <- err
				close(failed)
				return
			}
			opened <- c
			cancel()
		})
		if !wait.SleepOr(ctx, lag.Stretch(t, relayHeadStart), failed) {
			break
		}
	}
	attempts.Wait()
	close(opened)
	first, ok := <-opened
	if !ok {
		return nil, <-failures
	}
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
