package membership

import (
	"net/netip"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// vacatedFor is how long a seed's address is called more often than the seeker does by itself.
	vacatedFor = 3 * rejoinEvery

	// vacatedPause is the least pause between two calls, for each member. One caller is enough, because
	// gossip tells the others, so a larger cluster must not call more often in total.
	vacatedPause = 25 * time.Millisecond
)

// callVacatedSeeds calls a seed whose member has just left or failed, at growing intervals, until the
// List ends. The first node of a cluster often has no seeds of its own, so after a restart it must be
// found. If it is the only voter, the seeker's next round can come too late for the leases of the others.
func (l *List) callVacatedSeeds() {
	var dialed time.Duration // the length of the last call, which counts towards the next pause
	for l.ctx.Err() == nil {
		changed := l.Changed()
		seed, since := l.vacatedSeed()
		if !seed.IsValid() {
			dialed = 0
			select {
			case <-changed:
			case <-l.ctx.Done():
			}
			continue
		}
		pause := max(time.Since(since)/4-dialed, 0) + vacatedPause*time.Duration(l.size()) + l.port.load.dialBackoff()
		if wait.Sleep(l.ctx, pause) && !l.at(seed) {
			began := time.Now()
			l.Rejoin(seed)
			dialed = time.Since(began)
		}
	}
}

// vacatedSeed returns the seed that lost its member last, within vacatedFor, and when it did. A node that is
// now alone needs this too, because its seeker is still in the long pause that it chose before.
func (l *List) vacatedSeed() (seed netip.AddrPort, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	since = time.Now().Add(-vacatedFor)
	for _, e := range l.roster.members {
		if !e.state.present() && e.since.After(since) && slices.Contains(l.seeds, e.addr) && !l.roster.at(e.addr) {
			seed, since = e.addr, e.since
		}
	}
	return seed, since
}
