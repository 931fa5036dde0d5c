package membership

import (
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

// backoff is added to the pause between two packets of news, and to a tick of the detector. The cost of
// both grows with the number of members. A small cluster keeps its timing.
func (l *load) backoff(members int) time.Duration {
	if members <= 2*smallCluster {
		return 0
	}
	return min(l.delay()*time.Duration(members)/(2*smallCluster), maxBackoff)
}
