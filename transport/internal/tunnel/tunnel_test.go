package tunnel

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport/internal/identity"
)

// end is one end of a tunnel in memory.
type end struct {
	*Conn
	id *identity.Identity
}

func connect(t *testing.T) (a, b end) {
	for _, e := range []*end{&a, &b} {
		var err error
		e.id, err = identity.New("test", identity.Node{Name: "n", Boot: 1}, [][]byte{[]byte("the first secret")}, nil)
		require.NoError(t, err)
	}
	left, right := net.Pipe()
	a.Conn, b.Conn = New(tls.Client(left, a.id.Client("p", "")), true), New(tls.Server(right, b.id.Server("p", func(error) {})), false)
	accepted := make(chan error)
	go func() { accepted <- b.tls.Handshake() }()
	require.NoError(t, a.tls.Handshake())
	require.NoError(t, <-accepted)
	return a, b
}

// run returns the datagrams that e receives.
func (e end) run(t *testing.T) <-chan string {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	received := make(chan string, 1000)
	wg.Go(func() { e.Run(t.Context(), e.id) })
	wg.Go(func() {
		defer close(received)
		for b, err := e.Receive(); err == nil; b, err = e.Receive() {
			received <- string(b)
		}
	})
	return received
}

func TestAFullQueueDropsAndCloseDeliversTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t)
		for range 1000 {
			a.Send(make([]byte, 1024-headerSize))
		}
		a.Close()
		a.run(t)
		count := 0
		for datagram := range b.run(t) {
			require.Len(t, datagram, 1024-headerSize)
			count++
		}
		require.Equal(t, maxQueued/1024, count)
	})
}

func TestATunnelOutlivesARotationButNotItsSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t)
		a.run(t)
		received := b.run(t)
		for _, e := range []end{a, b} {
			require.NoError(t, e.id.SetSecrets([][]byte{[]byte("the second secret")}))
		}
		time.Sleep(time.Minute)
		a.Send([]byte("still open"))
		require.Equal(t, "still open", <-received)

		require.NoError(t, b.id.SetSecrets([][]byte{[]byte("the third secret")}))
		time.Sleep((maxMissed + 1) * tickEvery)
		require.Error(t, b.closing.Err())
	})
}

func TestATunnelToAFrozenPeerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := connect(t)
		began := time.Now()
		<-a.run(t)
		require.Equal(t, maxMissed*tickEvery+2*linger, time.Since(began))
	})
}

func TestAnOversizedFrameIsAnError(t *testing.T) {
	a, b := connect(t)
	go func() { _, _ = a.tls.Write([]byte{frameDatagram, 0xff, 0xff}) }()
	_, err := b.Receive()
	require.ErrorContains(t, err, "65535 bytes")
}

func TestStrangersAreLimitedInNumberSizeAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set PendingSet
		add := func(from string) (*Pending, net.Conn) {
			ours, theirs := net.Pipe()
			t.Cleanup(func() { _ = ours.Close() })
			return set.Add(ours, netip.MustParseAddr(from)), theirs
		}
		lone, _ := add("192.0.2.1")
		oldest, _ := add("192.0.2.2")
		for range 2 * MaxPending {
			add("192.0.2.2")
		}
		require.Len(t, set.conns, MaxPending)
		_, err := io.ReadAll(oldest)
		require.ErrorIs(t, err, io.ErrClosedPipe)

		talker, theirs := add("192.0.2.2")
		go func() { _, _ = theirs.Write(make([]byte, 2*MaxPendingBytes)) }()
		read, err := io.ReadAll(talker)
		require.ErrorIs(t, err, errTooLong)
		require.Len(t, read, MaxPendingBytes)
		require.NoError(t, talker.Admit())

		began := time.Now()
		_, err = io.ReadAll(lone)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "another address has not displaced it")
		require.Equal(t, MaxPendingTime, time.Since(began))
		_, err = io.ReadFull(talker, read)
		require.NoError(t, err, "no limit applies after authentication")
	})
}
