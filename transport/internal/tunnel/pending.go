package tunnel

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Limits for accepted connections that have not authenticated.
const (
	MaxPending      = 128
	MaxPendingBytes = 64 << 10 // enough for a long certificate chain
	MaxPendingTime  = 5 * time.Second
)

var errTooLong = errors.New("too many bytes before authentication")

// PendingSet holds the accepted connections that have not authenticated. The zero value is empty.
type PendingSet struct {
	mu    sync.Mutex
	conns []*Pending // oldest first
}

// Pending is an accepted connection, which is limited in size and time until Admit.
type Pending struct {
	net.Conn
	from     netip.Addr
	read     int
	admitted bool
}

// Add applies the limits to c. If the set is full, it closes the oldest connection of the address that
// has the most, so that idle strangers cannot keep members out.
func (s *PendingSet) Add(c net.Conn, from netip.Addr) *Pending {
	_ = c.SetDeadline(time.Now().Add(MaxPendingTime)) // fails only if c is closed
	p := &Pending{Conn: c, from: from}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) == MaxPending {
		counts, most := map[netip.Addr]int{}, 0
		for _, other := range s.conns {
			counts[other.from]++
			most = max(most, counts[other.from])
		}
		i := slices.IndexFunc(s.conns, func(other *Pending) bool { return counts[other.from] == most })
		_ = s.conns[i].Close()
		s.conns = slices.Delete(s.conns, i, i+1)
	}
	s.conns = append(s.conns, p)
	return p
}

// Remove frees the place of p.
func (s *PendingSet) Remove(p *Pending) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(other *Pending) bool { return other == p })
}

// Admit lifts the limits. No read may be in progress.
func (p *Pending) Admit() error {
	p.admitted = true
	return p.SetDeadline(time.Time{})
}

// Spoke reports whether anything was received. A load balancer's health check sends nothing.
func (p *Pending) Spoke() bool { return p.read > 0 }

func (p *Pending) Read(b []byte) (int, error) {
	if p.admitted {
		return p.Conn.Read(b)
	}
	if p.read == MaxPendingBytes {
		return 0, errTooLong
	}
	n, err := p.Conn.Read(b[:min(len(b), MaxPendingBytes-p.read)])
	p.read += n
	return n, err
}
