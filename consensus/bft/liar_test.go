package bft_test

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// impersonate replaces what r0 says to clients. reply is called with each batch.
func (r *rig) impersonate(reply func(conn *wire.Conn, b *wire.Batch)) {
	config, err := wire.TLS(keyOf("r0"), func(wire.Key) error { return nil })
	require.NoError(r.t, err)
	charter, err := r.charter.MarshalBinary()
	require.NoError(r.t, err)
	l := r.listen(r.charter.Replicas[0].Addr)
	r.work.Go(func() { <-r.ctx.Done(); _ = l.Close() })
	serve := func(raw net.Conn) {
		secure := tls.Server(raw, config)
		conn := wire.NewConn(secure, new(atomic.Int64))
		defer conn.Close()
		if secure.Handshake() != nil {
			return
		}
		r.work.Go(conn.WriteLoop)
		conn.Send(wire.FrameHeight, wire.Number(1<<62))
		conn.Send(wire.FrameCharter, charter)
		for {
			typ, payload, err := conn.Read(wire.MaxTx)
			if err != nil {
				return
			}
			var b wire.Batch
			if s, err := wire.Open(payload); typ == wire.FrameBatch && assert.NoError(r.t, err) && assert.NoError(r.t, b.Decode(s.Body)) {
				reply(conn, &b)
			}
		}
	}
	r.work.Go(func() {
		for raw, err := l.Accept(); err == nil; raw, err = l.Accept() {
			r.work.Go(func() { serve(raw) })
		}
	})
}

func falseLetter(signer string, b *wire.Batch, number uint64) []byte {
	l := wire.Letter{Member: wire.KeyOf(publicOf("alice")), Stream: b.Stream, Number: number}
	for _, c := range b.Calls {
		l.Answers = append(l.Answers, wire.Answer{ID: c.ID, Result: command.Result{N: 666}})
	}
	return wire.Sign(wire.KindLetter, "test", keyOf(signer), l.Encode())
}

func TestNothingThatOneReplicaSendsDisturbsAClient(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for name, reply := range map[string]func(*wire.Conn, *wire.Batch){
		"the same letter many times": func(c *wire.Conn, b *wire.Batch) {
			for range 5 {
				c.Send(wire.FrameLetter, falseLetter("r0", b, b.Number))
			}
		},
		"letters in the names of others": func(c *wire.Conn, b *wire.Batch) {
			c.Send(wire.FrameLetter, falseLetter("r0", b, b.Number))
			c.Send(wire.FrameLetter, falseLetter("r1", b, b.Number))
		},
		"letters from the future": func(c *wire.Conn, b *wire.Batch) {
			for i := range uint64(50) {
				c.Send(wire.FrameLetter, falseLetter("r0", b, 1<<i))
			}
		},
		"the stream is gone": func(c *wire.Conn, b *wire.Batch) {
			for range 5 {
				c.Send(wire.FrameGone, wire.Number(b.Birth))
			}
		},
		"an oversized frame": func(c *wire.Conn, _ *wire.Batch) { c.Send(wire.FrameLetter, make([]byte, wire.MaxLetter+1)) },
		"garbage":            func(c *wire.Conn, b *wire.Batch) { c.Send(wire.FrameHeight+wire.Type(b.Number), []byte{0xff}) },
	} {
		t.Run(name, func(t *testing.T) {
			withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
				r.impersonate(reply)
				n := r.dial("alice").Counter("alice/n")
				for i := range 5 {
					got, err := n.Add(r.within(4*blockTime), 1)
					require.NoError(t, err)
					require.EqualValues(t, i+1, got)
				}
			})
		})
	}
}

// The liar completes a quorum with a letter that is correct but for its signature.
func TestALetterWithoutAValidSignatureDoesNotCount(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		var damage atomic.Uint32
		r.impersonate(func(c *wire.Conn, b *wire.Batch) {
			l := wire.Letter{Member: wire.KeyOf(publicOf("alice")), Stream: b.Stream, Number: b.Number, Answers: []wire.Answer{{ID: b.Calls[0].ID}}}
			letter := wire.Sign(wire.KindLetter, "test", keyOf("r0"), l.Encode())
			letter[40] ^= byte(damage.Load())
			c.Send(wire.FrameLetter, letter)
		})
		r.replicas[2].Lie(server.Faults{Withhold: true})
		r.replicas[3].Lie(server.Faults{Withhold: true})
		n := r.dial("alice").Counter("alice/n")
		time.Sleep(time.Millisecond) // Dial does not wait for the last replica, which may be r0
		_, err := n.Get(r.within(time.Second))
		require.NoError(t, err)
		damage.Store(1)
		_, err = n.Get(r.within(time.Second / 2))
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
	})
}

// connect opens a connection to r0 that the test drives.
func (r *rig) connect(member string, id byte) *wire.Conn {
	config, err := wire.TLS(keyOf(member), func(wire.Key) error { return nil })
	require.NoError(r.t, err)
	near, far := net.Pipe()
	r.listeners[r.charter.Replicas[0].Addr].conns <- far
	secure := tls.Client(near, config)
	require.NoError(r.t, secure.Handshake())
	conn := wire.NewConn(secure, new(atomic.Int64))
	r.work.Go(conn.WriteLoop)
	r.work.Go(func() { <-r.ctx.Done(); conn.Close() })
	conn.Send(wire.FrameHello, []byte{id, 15: 0})
	time.Sleep(time.Millisecond)
	return conn
}

func TestAReplicaDisconnectsAMemberThatSendsNonsense(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		unsigned := otherClients("bob", 1, 0)[0]
		unsigned[40] ^= 1
		for i, frame := range []struct {
			typ     wire.Type
			payload []byte
		}{
			{wire.FrameBatch, nil},
			{wire.FrameBatch, unsigned},
			{wire.FrameBatch, otherClients("alice", 1, 0)[0]},
			{wire.FrameBatch, wire.Sign(wire.KindBatch, "test", keyOf("bob"), []byte("nonsense"))},
			{wire.FrameBatch, wire.Sign(wire.KindVote, "test", keyOf("bob"), wire.Number(0))},
			{wire.FrameBatch, make([]byte, wire.MaxTx+1)},
			{wire.FrameWait, []byte{0xff}},
			{wire.FrameUnwait, nil},
			{99, nil},
		} {
			conn := r.connect("bob", 0)
			require.Equal(t, 1, r.replicas[0].Status().Clients)
			conn.Send(frame.typ, frame.payload)
			time.Sleep(time.Millisecond)
			require.Zero(t, r.replicas[0].Status().Clients, "frame %d", i)
		}
		time.Sleep(2 * blockTime)
		require.Empty(t, r.ordered())
	})
}

func TestAMemberThatDoesNotReadIsDisconnectedAndDelaysNobody(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		store := r.dial("alice").KV("shared/")
		_, err := store.Put(r.ctx, "k", make([]byte, 250<<10))
		require.NoError(t, err)
		conn := r.connect("bob", 0)
		get := wire.Call{Kind: wire.CallQuery, Body: command.Encode(&command.Query{Kind: command.QueryKey, Name: "shared/k"})}
		for i := uint64(1); r.replicas[0].Status().Clients == 2; i++ {
			require.Less(t, i, uint64(10), "the replica has queued 27 MiB for one connection")
			b := wire.Batch{Number: i, Calls: make([]wire.Call, 100)}
			for j := range b.Calls {
				b.Calls[j] = get
			}
			conn.Send(wire.FrameBatch, wire.Sign(wire.KindBatch, "test", keyOf("bob"), b.Encode()))
			_, err = store.Put(r.within(3*blockTime), "other", nil)
			require.NoError(t, err)
		}
	})
}

func TestIdleConnectionsDoNotLockMembersOut(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		var closed atomic.Int64
		for range 300 {
			near, far := net.Pipe()
			r.listeners[r.charter.Replicas[0].Addr].conns <- far
			go func() { _, _ = near.Read(make([]byte, 1)); closed.Add(1) }()
		}
		r.connect("bob", 0)
		require.Equal(t, 1, r.replicas[0].Status().Clients)
		require.EqualValues(t, 300+1-256, closed.Load())
	})
}
