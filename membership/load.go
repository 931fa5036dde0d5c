package membership

import (
	"errors"
	"runtime"
	"sync"
	"time"
)

// A process that is short of CPU sees late answers. If it responded with more pings and handshakes, it
// would never catch up. So that work slows down with the time that goroutines wait for a processor.
const (
	busyDelay  = 20 * time.Millisecond // a shorter wait is normal
	loadMemory = 2 * time.Second       // how long the longest wait counts
	maxBackoff = 5 * time.Second
)

// load remembers the longest recent wait for a processor.
type load struct {
	mu      sync.Mutex
	longest time.Duration
	at      time.Time
}

// delay yields the processor once, and returns the longest recent wait, or 0 if that is normal.
func (l *load) delay() time.Duration {
	began := time.Now()
	runtime.Gosched()
	return l.record(time.Since(began), time.Now())
}

func (l *load) record(waited time.Duration, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if waited >= l.longest || now.Sub(l.at) > loadMemory {
		l.longest, l.at = waited, now
	}
	if l.longest < busyDelay {
		return 0
	}
	return l.longest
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
