package bft_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestARemovedMemberGetsAKeyErrorAtOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		alice, bob := r.dial("alice"), r.dial("bob")
		_, err := bob.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		waited := make(chan error, 1)
		go func() {
			_, err := alice.Mutex("shared/m").Lock(r.within(5 * time.Second))
			waited <- err
		}()
		time.Sleep(time.Second)
		next := amended(r.charter, func(c *bft.Charter) { c.Members = c.Members[1:] })
		require.NoError(t, bob.Amend(r.ctx, next, approvals(r.charter, next, r.charter.Quorum())...))
		time.Sleep(blockTime)

		began := time.Now()
		_, err = r.tryDial(r.charter, "alice")
		assert.ErrorAs(t, err, new(*bft.KeyError))
		_, err = alice.Counter("shared/n").Add(r.within(5*time.Second), 1)
		assert.ErrorAs(t, err, new(*bft.KeyError))
		assert.Less(t, time.Since(began), time.Second)
		assert.Error(t, <-waited)
	})
}

func TestFRefusalsDoNotShutOutAMember(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		without := r.charter.Clone()
		without.Members = without.Members[1:]
		for _, who := range r.charter.Replicas[:r.charter.Faults()] {
			s, err := server.New(server.Config{Charter: without, Key: keyOf(who.Name), Log: quiet})
			require.NoError(t, err)
			defer func() { _ = s.Close() }()
			s.Serve(r.listen(who.Addr), submitter{r, s})
		}
		alice := r.dial("alice")
		time.Sleep(time.Second)
		_, err := alice.Counter("shared/n").Add(r.ctx, 1)
		assert.NoError(t, err)
	})
}

func TestReplicasThatAreBehindDoNotShutOutANewMember(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		next := amended(r.charter, func(c *bft.Charter) { c.Members = append(c.Members, bft.Member{Name: "dave", Key: publicOf("dave")}) })
		_, err := r.tryDial(next, "dave")
		assert.ErrorIs(t, err, consensus.ErrNoQuorum)
		assert.NotErrorIs(t, err, bft.ErrKey)
	})
}

// damaging flips a bit in everything that is written after the first flight of the handshake.
type damaging struct {
	net.Conn
	writes int
}

func (d *damaging) Write(b []byte) (int, error) {
	if d.writes++; d.writes > 1 {
		b = append([]byte(nil), b...)
		b[len(b)-1] ^= 1
	}
	return d.Conn.Write(b)
}

func TestDamageInTransitIsNoRefusal(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		_, err := bft.Dial(r.within(time.Second), r.charter, keyOf("alice"), bft.WithDialer(func(_ context.Context, addr string) (net.Conn, error) {
			near, far := net.Pipe()
			r.listeners[addr].conns <- far
			return &damaging{Conn: near}, nil
		}))
		assert.ErrorIs(t, err, consensus.ErrNoQuorum)
		assert.NotErrorIs(t, err, bft.ErrKey)
		assert.NotContains(t, err.Error(), "refuses this key")
	})
}

func TestShortConnectionsDoNotSlowDownReconnecting(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice := r.dial("alice")
		for cut := range 10 {
			r.isolate("alice", false)
			time.Sleep(200 * time.Millisecond)
			_, err := alice.Counter("shared/n").Add(r.within(300*time.Millisecond), 1)
			require.NoError(t, err, "after cut %d", cut)
		}
	})
}

func TestDialNamesTheCauseWhenNoReplicaAnswers(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		second := amended(r.charter, func(*bft.Charter) {})
		for _, wait := range []time.Duration{time.Second, time.Minute} {
			_, err := bft.Dial(r.within(wait), second, keyOf("alice"), bft.WithDialer(func(context.Context, string) (net.Conn, error) {
				near, _ := net.Pipe()
				return near, nil
			}))
			assert.ErrorContains(t, err, "must begin with charter version 1")
		}
	})
}

func TestErrorsSayWhatToDo(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice := r.dial("alice")
		h, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		_, err = r.dial("bob").Mutex("shared/m").TryLock(r.ctx)
		require.ErrorIs(t, err, lock.ErrLocked)
		assert.NotContains(t, err.Error(), "since")

		cert, err := alice.Certify(r.ctx, h)
		require.NoError(t, err)
		replaced := r.charter.Clone()
		replaced.Replicas[0], replaced.Replicas[1], replaced.Replicas[2] = replicaOf(7), replicaOf(8), replicaOf(9)
		_, err = replaced.Verify(cert)
		assert.ErrorContains(t, err, "call Certify again")

		assert.ErrorContains(t, r.charter.CheckAmendment(r.charter), "already in force")
	})
}
