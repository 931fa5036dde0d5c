package membership

import (
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// A process that is short of CPU sees late answers. If it responded with more pings and handshakes, it
// would never catch up. So that work slows down with the time that goroutines wait for a processor.
const (
	busyDelay  = 20 * time.Millisecond // a shorter wait is normal
	maxBackoff = 5 * time.Second
)

// load derives the pauses of gossip from the node's scheduling delay.
type load struct{ node lag.Source }

// delay returns the longest recent wait for a processor, or 0 if that is normal.
func (l *load) delay() time.Duration {
	if longest, _ := l.node.SchedulingDelay(); longest >= busyDelay {
		return longest
	}
	return 0
}

// tickBackoff is added to each tick of the detector. At any cluster size, the shortest check then
// lasts for the two waits of a ping and its answer.
func (l *load) tickBackoff(members int) time.Duration {
	return max(l.backoff(members), lag.Allowance(l.delay(), 2)/confirmTicks)
}

// dialBackoff is added to the pause between two rounds of dials to seeds.
func (l *load) dialBackoff() time.Duration { return min(8*l.delay(), maxBackoff) }

// backoff grows with the number of members, as the cost of news and checks does.
func (l *load) backoff(members int) time.Duration {
	if members <= 2*smallCluster {
		return 0
	}
	return min(l.delay()*time.Duration(members)/(2*smallCluster), maxBackoff)
}

// Backoff returns how much longer periodic work and retries should wait, up to 5 s. It is 0 unless this
// process is short of CPU and there are more than 16 members.
func (l *List) Backoff() time.Duration { return l.port.load.backoff(l.size()) }

// errSkipped makes memberlist drop a probe without suspecting its target.
var errSkipped = errors.New("skipped, because this process is short of CPU")

// skips reports whether a packet is a probe of memberlist whose answer would probably be read too late.
// The suspicion would be more news for all members. The detector still watches this node's successor.
func (l *List) skips(packet []byte) bool {
	if first := firstMessage(packet); len(first) == 0 || first[0] != wirePing {
		return false
	}
	ofDetector, _ := ackFor(packet)
	return ofDetector == nil && l.Backoff() >= l.conf.ProbeTimeout
}
