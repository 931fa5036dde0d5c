package membership

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

// Rhythm of beacons. At first everybody may be about to start; later they are for those who
// come, who are answered at once.
const (
	beaconFirst = 100 * time.Millisecond // doubled with each beacon, up to beaconMost
	beaconMost  = 30 * time.Second
	// beaconStale is after three beacons in a row were lost: the node is taken for gone.
	beaconStale = 3*beaconMost + 10*time.Second
	// beaconAnswer is how long after a newcomer the next beacon goes out, so that many
	// newcomers are one answer.
	beaconAnswer = 50 * time.Millisecond
	maxBeacon    = 256 // bytes, sealed
)

// air is a medium that all nodes of a network segment hear.
type air interface {
	Send(b []byte) error // to all, this node included; it may open the medium first
	Hear(buf []byte) (n int, from netip.Addr, err error)
	Close() error // ends Hear
}

// beacon is "lan://": nodes that have no address to ask call out their own, sealed with the
// cluster's secret. Who hears one has an address to try, and nothing more: who is there is
// said by gossip, and who may found by the founding.
type beacon struct {
	air  air
	wire *transport.Transport
	logs *logs
	self netip.AddrPort

	foreign *foreigners

	fresh wait.Signal // holds a token when somebody new was heard

	mu    sync.Mutex // guards heard
	heard map[netip.AddrPort]time.Time
}

func newBeacon(a air, w *transport.Transport, l *logs, f *foreigners) *beacon {
	return &beacon{air: a, wire: w, logs: l, foreign: f, self: w.Self().Addr, fresh: wait.NewSignal(), heard: map[netip.AddrPort]time.Time{}}
}

// Discover returns who was heard of late.
func (b *beacon) Discover(context.Context) (found []netip.AddrPort, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for a, at := range b.heard {
		if time.Since(at) > beaconStale {
			delete(b.heard, a)
			continue
		}
		found = append(found, a)
	}
	return found, nil
}

// run calls out until ctx ends. wake is called when there is somebody new to try.
func (b *beacon) run(ctx context.Context, wake func()) {
	var hearing sync.WaitGroup
	defer hearing.Wait()
	// Runs before the Wait above: it is what ends a listen that hears nothing.
	defer b.air.Close()
	hearing.Go(func() { b.listen(ctx) })
	pause := beaconFirst
	for {
		if err := b.air.Send(b.wire.SealBeacon([]byte(b.self.String()))); err != nil {
			b.logs.say(line{level: slog.LevelWarn, text: "no beacon can be sent: " + err.Error()})
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
			pause = min(2*pause, beaconMost)
		case <-b.fresh:
			timer.Stop()
			// The newcomer has nobody yet. It is answered by the next beacon, which goes out now
			// and not when its turn comes.
			wake()
			if !wait.Sleep(ctx, beaconAnswer) {
				return
			}
		}
	}
}

// listen takes beacons in until the air is closed.
func (b *beacon) listen(ctx context.Context) {
	buf := make([]byte, maxBeacon)
	for ctx.Err() == nil {
		n, from, err := b.air.Hear(buf)
		if err != nil {
			// A laptop changes its networks: there may be another one in a moment.
			wait.Sleep(ctx, time.Second)
			continue
		}
		if a, ours := b.read(buf[:n]); a.IsValid() {
			b.hear(a)
		} else if !ours {
			// It may be a cluster of its own, or one of ours with a secret that was made anew,
			// which would else only seem to be alone.
			b.foreign.noteBeacon(netip.AddrPortFrom(from, uint16(lanGroup.Port)))
		}
	}
}

// read returns the address in a beacon, if there is another node there, and whether the beacon is
// of this cluster: others share the air. The loopback of another machine is nowhere, but for
// those who are on theirs, and then it may be ours.
func (b *beacon) read(sealed []byte) (a netip.AddrPort, ours bool) {
	text, err := b.wire.OpenBeacon(sealed)
	if err != nil {
		return a, false
	}
	a, err = netip.ParseAddrPort(string(text))
	if err != nil || a == b.self || a.Addr().IsLoopback() != b.self.Addr().IsLoopback() {
		return netip.AddrPort{}, true
	}
	return a, true
}

// hear notes when an address called out last. Only a new one wakes the search, because everybody
// calls out for ever, and whom we know is asked in the search's own rhythm.
func (b *beacon) hear(a netip.AddrPort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, known := b.heard[a]
	if !known && len(b.heard) >= maxSeeds {
		return // the first ones are enough to meet the others through
	}
	if b.heard[a] = time.Now(); known {
		return
	}
	b.fresh.Notify()
}
