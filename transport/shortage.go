package transport

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

// noBuffers is ENOBUFS on Windows (WSAENOBUFS).
const noBuffers = syscall.Errno(10055)

// shortages are the socket operations that failed for lack of memory or buffers.
type shortages struct {
	logged throttle.Log

	mu    sync.Mutex // guards what follows
	count uint64
	last  error
	at    time.Time
}

// noteShortage counts err if it is a shortage, and logs it at most once a minute.
func (t *Transport) noteShortage(err error) {
	if err == nil || (!errors.Is(err, syscall.ENOBUFS) && !errors.Is(err, syscall.ENOMEM) && !errors.Is(err, noBuffers)) {
		return
	}
	s := &t.gossip.shortages
	s.mu.Lock()
	s.count, s.last, s.at = s.count+1, err, time.Now()
	s.mu.Unlock()
	if s.logged.Allow("", time.Minute) {
		t.log.Warn("the UDP socket lacks memory or buffers; packets are dropped and sent again", "err", err)
	}
}

// Shortages returns how many reads and writes of the socket have failed for lack of memory or
// buffers, and the text of the last such error if it is less than a minute old. They cost packets,
// and end no connection.
func (t *Transport) Shortages() (count uint64, recent string) {
	s := &t.gossip.shortages
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last != nil && time.Since(s.at) < time.Minute {
		recent = s.last.Error()
	}
	return s.count, recent
}
