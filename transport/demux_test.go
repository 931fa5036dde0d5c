package transport

import (
	"context"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// quic-go looks at the buffers of a socket once in a process, so that another one has to tell.
func TestNothingIsPrintedAboutTheSystemsBuffers(t *testing.T) {
	child := exec.Command(os.Args[0], "-test.run=^TestPeersUnknownAndSelf$", "-test.v")
	out, err := child.CombinedOutput()
	require.NoError(t, err)
	require.Contains(t, string(out), "PASS")
	require.NotContains(t, string(out), "buffer size")
}

// moody is a socket whose reads and writes fail at times.
type moody struct {
	net.PacketConn
	fails atomic.Int32 // of the next reads
	mute  atomic.Bool  // every write fails
}

func (m *moody) WriteTo(b []byte, to net.Addr) (int, error) {
	if m.mute.Load() {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: syscall.ENETUNREACH}
	}
	return m.PacketConn.WriteTo(b, to)
}

func (m *moody) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := m.PacketConn.ReadFrom(b)
	if err == nil && m.fails.Add(-1) >= 0 {
		return 0, nil, &net.OpError{Op: "read", Net: "udp", Err: syscall.ENETDOWN}
	}
	return n, from, err
}

// A network that goes down for a moment, or a system without memory for one packet, must not make
// the node deaf for the rest of its life.
func TestAReadThatFailsDoesNotEndTheSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, _, book := memPair(t)
		c, err := net.Listen("10.0.0.3:7000")
		require.NoError(t, err)
		socket := &moody{PacketConn: c}
		b := start(t, config(socket, "c", 1), book)
		b.Handle(ClassCommand, echo)
		_, err = ask(within(t, time.Second), a, "c", "before")
		require.NoError(t, err)
		socket.fails.Store(3)
		_, err = ask(within(t, 10*time.Second), a, "c", "after")
		require.NoError(t, err)
	})
}

// A system that is short of buffers, a full table of a firewall, a route that is gone for two seconds:
// all of them cost packets, and no streams with the calls on them.
func TestPacketsThatCannotBeSentEndNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, _, book := memPair(t)
		a.Handle(ClassCommand, echo)
		c, err := net.Listen("10.0.0.3:7000")
		require.NoError(t, err)
		socket := &moody{PacketConn: c}
		b := start(t, config(socket, "c", 1), book)
		s, err := b.Open(within(t, time.Second), "a", ClassCommand)
		require.NoError(t, err)
		defer s.Cancel()
		require.NoError(t, s.SetDeadline(time.Now().Add(8*time.Second)))
		socket.mute.Store(true)
		require.NoError(t, s.WriteFrames(appendFrame(nil, 1, []byte("x"))))
		began := time.Now()
		_, err = b.Open(within(t, time.Minute), "b", ClassCommand)
		require.ErrorContains(t, err, syscall.ENETUNREACH.Error())
		require.Less(t, time.Since(began), time.Second, "who dials is told at once")
		time.Sleep(2 * time.Second)
		socket.mute.Store(false)
		_, payload, err := s.ReadFrame()
		require.NoError(t, err)
		require.Equal(t, "x", string(payload))
	})
}

// The same on a socket of the system, which refuses whatever comes after its deadline.
func TestPacketsThatTheSystemRefusesAreLost(t *testing.T) {
	a, b := pair(t)
	f := a.demux().(*udpFilter)
	require.NoError(t, f.SetWriteDeadline(time.Unix(1, 0)))
	to := net.UDPAddrFromAddrPort(b.Self().Addr)
	for first, refused := range map[byte]bool{0x40: false, 0xc0: true} {
		_, _, err := f.WriteMsgUDP([]byte{first}, nil, to)
		require.Equal(t, refused, err != nil, "%x: %v", first, err)
		_, err = f.WriteTo([]byte{first}, to)
		require.Equal(t, refused, err != nil, "%x: %v", first, err)
	}
}

// narrow stands between two nodes as a path that is replaced by one for smaller packets.
type narrow struct {
	*net.UDPConn
	a, b  *net.UDPAddr
	large atomic.Int32 // datagrams that a tunnel would not take
	now   atomic.Bool  // they are lost
}

func (n *narrow) run() {
	buf := make([]byte, 2048)
	for {
		size, from, err := n.ReadFromUDP(buf)
		if err != nil {
			return
		}
		if size > 1232 {
			n.large.Add(1)
			if n.now.Load() {
				continue
			}
		}
		to := n.a
		if from.Port == n.a.Port {
			to = n.b
		}
		_, _ = n.WriteToUDP(buf[:size], to)
	}
}

// A connection lives for weeks, and its path may come to lead through a tunnel. What is small would
// still pass and keep it alive, and all else would wait for ever.
func TestAPathThatBecomesNarrowerStopsNothing(t *testing.T) {
	testsize.Medium(t)
	a, b := pair(t)
	b.Answer("echo", func(_ context.Context, _ Peer, req []byte) ([]byte, error) { return req, nil })
	path := &narrow{UDPConn: loopback(t), a: net.UDPAddrFromAddrPort(a.Self().Addr), b: net.UDPAddrFromAddrPort(b.Self().Addr)}
	var work sync.WaitGroup
	work.Go(path.run)
	defer work.Wait()
	defer path.Close()
	book := &pages{}
	book.set(Peer{Name: "b", Boot: 1, Addr: addrPort(path.LocalAddr())})
	a.Use(book)
	for range 100 { // so many round trips that larger packets would have been tried
		_, err := a.Call(within(t, time.Minute), "b", "echo", make([]byte, 64<<10))
		require.NoError(t, err)
	}
	path.now.Store(true)
	_, err := a.Call(within(t, 20*time.Second), "b", "echo", make([]byte, 64<<10))
	require.NoError(t, err, "%d datagrams were too large", path.large.Load())
}
