package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

const (
	packetSize      = 1200 // of a full QUIC packet, such as the first of a handshake
	maxSendFailures = 1024
)

// sendFailures holds, by destination, why the system refused the last handshake packet. quic-go drops
// some of these errors, and the dial then times out as if the peer were silent.
type sendFailures struct {
	logged throttle.Log

	mu   sync.Mutex
	last map[netip.AddrPort]*sendError
}

// sendError is a fault in this machine's network settings.
type sendError struct {
	to     netip.AddrPort
	errno  syscall.Errno
	advice string
	at     time.Time
}

func (e *sendError) Error() string {
	return fmt.Sprintf("this machine cannot send to %v: %v: %s", e.to, e.errno, e.advice)
}

func (e *sendError) Unwrap() error { return e.errno }

// LocalFault lets membership tell this error from the silence of a peer.
func (*sendError) LocalFault() {}

// noteHandshakeSend records the result of sending b, if it is a full packet of a handshake.
func (t *Transport) noteHandshakeSend(b []byte, to net.Addr, err error) {
	if len(b) < packetSize || b[0] < 0x80 {
		return
	}
	e := &sendError{to: addrPort(to), at: time.Now()}
	e.errno, _ = errors.AsType[syscall.Errno](err)
	switch e.errno {
	case syscall.EMSGSIZE, tooLong:
		e.advice = "raise the MTU to at least 1280, or set TCP to always on all nodes"
	case syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.EACCES, syscall.EINVAL: // the last two for prohibit and blackhole routes
		e.advice = "check that it has a route there from the address in Listen"
	}
	f := &t.gossip.sendFailures
	f.record(e)
	if e.advice != "" && f.logged.Allow("", 5*time.Minute) {
		t.log.Warn("a handshake packet cannot be sent", "err", e)
	}
}

// record keeps e, or forgets its destination if e has no advice.
func (f *sendFailures) record(e *sendError) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.advice == "" {
		delete(f.last, e.to)
		return
	}
	if f.last == nil || len(f.last) >= maxSendFailures {
		f.last = map[netip.AddrPort]*sendError{}
	}
	f.last[e.to] = e
}

// dialError explains a failed handshake with addr, and names a recent failure to send there.
func (t *Transport) dialError(addr netip.AddrPort, err error) error {
	f := &t.gossip.sendFailures
	f.mu.Lock()
	e := f.last[addr]
	f.mu.Unlock()
	err = t.refusal(err)
	if e != nil && time.Since(e.at) < time.Minute {
		return fmt.Errorf("%w (%w)", e, err)
	}
	return err
}
