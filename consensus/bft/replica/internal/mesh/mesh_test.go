package mesh

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const patience = time.Minute

type end struct {
	*Mesh
	Peer
	got   chan Frame
	ended chan error
}

// newEnds returns meshes in the order of their keys, so each would dial the later ones.
func newEnds(t *testing.T, protocols ...string) []*end {
	keys := make([]ed25519.PrivateKey, len(protocols))
	for i := range keys {
		_, keys[i], _ = ed25519.GenerateKey(nil)
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
	var ends []*end
	for i, key := range keys {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		e := &end{Addr: l.Addr().String(), Key: ed25519.PublicKey(key[32:]), got: make(chan Frame, 16), ended: make(chan error, 1)}
		e.Mesh, err = New(Config{Key: key, Protocol: protocols[i], Listener: l, Log: slog.New(slog.DiscardHandler), Serve: e.read})
		require.NoError(t, err)
		e.Listen()
		t.Cleanup(e.Close)
		ends = append(ends, e)
	}
	return ends
}

func (e *end) read(l *Link) error {
	l.SendLazily(Frame{Kind: 1, Body: e.Key})
	for {
		f, err := l.Read()
		if err != nil {
			select {
			case e.ended <- err:
			default:
			}
			return err
		}
		e.got <- f
	}
}

func receive[T any](t *testing.T, c chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
	return v
}

// dialOnce returns when the attempt, or the link that it made, has ended.
func (e *end) dialOnce(t *testing.T, p Peer) error {
	result := make(chan error, 1)
	go func() { result <- e.dial(&slot{Peer: p, ctx: e.ctx}) }()
	select {
	case err := <-result:
		return err
	case <-e.got:
		t.Fatal("a link came up")
		return nil
	}
}

func TestOnlyListedKeysOfTheSameClusterConnect(t *testing.T) {
	ends := newEnds(t, "a", "a", "b", "a")
	friend, stranger, foreign, server := ends[0], ends[1], ends[2], ends[3]
	server.SetPeers([]Peer{friend.Peer, foreign.Peer})
	assert.Error(t, stranger.dialOnce(t, server.Peer))
	assert.Error(t, foreign.dialOnce(t, server.Peer))
	assert.ErrorContains(t, friend.dialOnce(t, Peer{Addr: server.Addr, Key: stranger.Key}), "not the one in the charter")
	assert.Empty(t, server.got)

	friend.SetPeers([]Peer{server.Peer})
	assert.Equal(t, []byte(friend.Key), receive(t, server.got).Body)
	server.SetPeers(nil)
	assert.Error(t, receive(t, friend.ended))
}

func TestALinkComesBackDespiteIdleConnections(t *testing.T) {
	ends := newEnds(t, "a", "a")
	a, b := ends[0], ends[1]
	b.SetPeers([]Peer{a.Peer})
	for range maxHandshakes + 8 {
		conn, err := net.Dial("tcp", b.Addr)
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()
	}
	a.SetPeers([]Peer{b.Peer})
	receive(t, b.got)
	receive(t, a.got)

	a.Broadcast(Frame{Body: make([]byte, MaxFrame+1)})
	assert.ErrorContains(t, receive(t, b.ended), "exceeds the limit")
	receive(t, b.got)
	b.mu.Lock()
	defer b.mu.Unlock()
	assert.LessOrEqual(t, len(b.handshakes), maxHandshakes)
}

func TestAPeerThatDoesNotReadLosesItsLink(t *testing.T) {
	near, far := net.Pipe()
	defer func() { _ = far.Close() }()
	l := newLink(t.Context(), Peer{}, tls.Client(near, &tls.Config{}), &Config{})
	for body := make([]byte, MaxFrame); l.ctx.Err() == nil; {
		l.Send(Frame{Body: body})
		require.Less(t, l.queued, 2*maxQueued)
	}
}
