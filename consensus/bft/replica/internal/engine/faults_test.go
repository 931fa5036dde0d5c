package engine

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lease"
)

var chaos = flag.Duration("chaos", 0, "how long TestRandomFaults runs for each size of cluster")

// eachSize runs a test with four and with seven replicas, of which the first f are to be faulty.
func eachSize(t *testing.T, every int64, test func(t *testing.T, c *cluster, faulty, honest []*host)) {
	t.Parallel()
	for _, n := range []int{4, 7} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, n, every)
			f := c.charter.Faults()
			test(t, c, c.hosts[:f], c.hosts[f:])
		})
	}
}

func names(hosts []*host) (list []string) {
	for _, h := range hosts {
		list = append(list, h.Name)
	}
	return list
}

// voteTwice sends a second, correctly signed vote with each vote of its own. Half of the peers get the false one first.
func (h *host) voteTwice() rewriter {
	id := chainID(h.cluster.charter)
	return func(to string, f mesh.Frame) []mesh.Frame {
		var m cmtcons.Message
		if f.Kind != voteChannel || m.Unmarshal(f.Body) != nil {
			return []mesh.Frame{f}
		}
		vote := m.GetVote().Vote
		if !ed25519.Verify(h.Key, types.VoteSignBytes(id, vote), vote.Signature) {
			return []mesh.Frame{f}
		}
		other := sha256.Sum256([]byte("another block"))
		vote.BlockID = cmtproto.BlockID{Hash: other[:], PartSetHeader: cmtproto.PartSetHeader{Total: 1, Hash: other[:]}}
		vote.Signature = ed25519.Sign(h.private, types.VoteSignBytes(id, vote))
		second, _ := consensusFrame(voteChannel, &cmtcons.Vote{Vote: vote})
		if to[len(to)-1]%2 == 0 {
			return []mesh.Frame{second, f}
		}
		return []mesh.Frame{f, second}
	}
}

// corrupt damages, repeats or mislabels one frame in ten.
func corrupt(count *atomic.Int64) rewriter {
	return func(_ string, f mesh.Frame) []mesh.Frame {
		if len(f.Body) == 0 || rand.N(10) > 0 {
			return []mesh.Frame{f}
		}
		count.Add(1)
		bad := mesh.Frame{Kind: f.Kind, Body: bytes.Clone(f.Body)}
		switch rand.N(6) {
		case 0:
			bad.Body = bad.Body[:rand.N(len(bad.Body))]
		case 1:
			bad.Kind = byte(rand.N(int(voteBitsChannel) + 2))
		case 2:
			return []mesh.Frame{f, f}
		default:
			bad.Body[rand.N(len(bad.Body))] ^= 1 << rand.N(8)
		}
		return []mesh.Frame{bad}
	}
}

func passOn(_ string, f mesh.Frame) []mesh.Frame { return []mesh.Frame{f} }

func TestFaultyReplicasBreakNoPromise(t *testing.T) {
	eachSize(t, 25, func(t *testing.T, c *cluster, faulty, honest []*host) {
		w := c.work()
		each := func(f func(*host)) {
			for _, h := range faulty {
				f(h)
			}
		}
		w.proceed("nothing")

		each(func(h *host) { h.Lie(server.Faults{FalseAnswers: true, EarlyVotes: true}) })
		w.proceed("false answers and early time votes")
		c.await("the client names the liars", func() bool { return len(w.clients[0].Suspects()) >= len(faulty) })
		assert.ElementsMatch(t, names(faulty), w.clients[0].Suspects())

		each(func(h *host) { h.Lie(server.Faults{Replay: true}); h.censors.Store(true) })
		w.proceed("replayed answers and censoring proposers")
		each(func(h *host) { c.await("a proposer has censored", func() bool { return h.censored.Load() > 0 }) })

		each(func(h *host) { h.Lie(server.Faults{Withhold: true}); h.censors.Store(false); h.tamper(h.voteTwice()) })
		w.proceed("withheld answers and double votes")
		c.await("every honest replica has the proofs", func() bool {
			return !slices.ContainsFunc(honest, func(h *host) bool { return len(h.Status().Liars) < len(faulty) })
		})

		var corrupted atomic.Int64
		each(func(h *host) { h.Lie(server.Faults{FalseAnswers: true}); h.tamper(corrupt(&corrupted)) })
		w.proceed("corrupted messages")
		c.await("many messages were corrupted", func() bool { return corrupted.Load() >= 50 })

		each(func(h *host) { h.tamper(passOn); h.isolate() })
		w.proceed("a cut")
		each((*host).rejoin)
		c.level(faulty...)

		each((*host).halt)
		w.proceed("stopped replicas")
		assert.NotZero(t, honest[0].Status().ViewChanges)

		// With one more replica down there is no quorum until one of them is back.
		honest[0].halt()
		each((*host).start)
		w.proceed("the loss and return of the quorum")
		honest[0].start()
		w.finish()
		c.level(c.hosts...)

		for _, h := range honest { // also the one that was restarted
			var liars []string
			for _, p := range h.Status().Liars {
				verified, err := VerifyProof(c.charter, p.Votes)
				require.NoError(t, err)
				liars = append(liars, verified.Name)
			}
			assert.Equal(t, names(faulty), liars, h.Name)
		}
	})
}

// cable is a client's network.
type cable struct {
	mu    sync.Mutex
	conns []net.Conn
	down  bool
}

func (c *cable) dial(ctx context.Context, addr string) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return nil, net.ErrClosed
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err == nil {
		c.conns = append(c.conns, conn)
	}
	return conn, err
}

func (c *cable) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = true
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

func TestEarlyTimeVotesDoNotShortenALease(t *testing.T) {
	eachSize(t, 25, func(t *testing.T, c *cluster, faulty, honest []*host) {
		began := time.Now()
		for _, h := range faulty {
			h.Lie(server.Faults{EarlyVotes: true, FalseAnswers: true})
		}
		bob := c.dial("bob")
		// A session must outlast the blocks that open and renew it, and under the race detector a block can take seconds.
		writing := time.Now()
		c.grow(bob, 8)
		ttl := min(max(time.Since(writing), 2*time.Second), time.Minute)
		var network cable
		alice := c.dial("alice", bft.WithSessionTTL(ttl), bft.WithDialer(network.dial))
		var first *lock.Hold
		c.await("alice has the lock", func() bool { // so short a session can end first on a busy machine
			first, _ = alice.Mutex("lease").Lock(c.context())
			return first != nil
		})
		network.cut()

		second, err := bob.Mutex("lease").Lock(c.context())
		require.NoError(t, err)
		assert.False(t, first.Valid(), "both hold the lock")
		assert.Equal(t, first.Token()+1, second.Token())
		step := honest[0].server.Status().Step
		// Step 0 began with the replicas, before the measurement. Lifetimes are padded for such a step.
		assert.LessOrEqual(t, time.Duration(step-1)*wire.Step, time.Since(began), "cluster time ran fast")
	})
}

func TestAMemberCannotUseAnothersSessionOrPrefix(t *testing.T) {
	eachSize(t, 25, func(t *testing.T, c *cluster, faulty, _ []*host) {
		ctx, alice, mallory := c.context(), c.dial("alice"), c.dial("mallory")
		hold, err := alice.Mutex("mallory/shared").Lock(ctx)
		require.NoError(t, err)

		_, err = mallory.KV("").Put(ctx, "key", nil)
		assert.ErrorIs(t, err, bft.ErrDenied)
		_, err = mallory.Mutex("other").TryLock(ctx)
		assert.ErrorIs(t, err, bft.ErrDenied)
		_, err = mallory.KV("mallory/").Put(ctx, "key", nil, kv.Guard(hold))
		assert.Error(t, err)

		// A faulty replica proposes, unchecked, mallory's command to close alice's session, and garbage.
		end := command.Cmd{Session: lease.GuardOf(hold.Guard()).Hold.Session, Seq: 1 << 20, Op: command.OpCloseSession}
		batch := wire.Batch{
			Client: wire.ClientID{1}, Birth: uint64(c.top()), Number: 1, Step: faulty[0].server.Status().Step,
			Calls: []wire.Call{{ID: 1, Kind: wire.CallCommand, Body: end.Encode()}},
		}
		signed := wire.Sign(wire.KindBatch, c.charter.Name, c.members["mallory"], batch.Encode())
		require.NoError(t, faulty[0].server.Check(signed))
		txs := [][]byte{signed, signed, signed[:len(signed)-1], {}, []byte("garbage")}
		faulty[0].extra.Store(&txs)
		c.await("the command is executed", func() bool {
			c.grow(alice, 1)
			return faulty[0].server.Check(signed) != nil
		})
		assert.NoError(t, hold.Verify(ctx))
		_, err = mallory.Mutex("mallory/shared").TryLock(ctx)
		assert.ErrorIs(t, err, lock.ErrLocked)
	})
}

func TestARequestThatReachesOneReplicaIsOrdered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 0)
	c.await("the first block", func() bool { return c.top() > 0 })
	c.level(c.hosts...)
	batch := wire.Batch{Birth: 1, Number: 1, Calls: []wire.Call{{ID: 1, Kind: wire.CallQuery}}}
	for _, h := range c.hosts {
		batch.Client[0]++
		tx := wire.Sign(wire.KindBatch, c.charter.Name, c.members["alice"], batch.Encode())
		h.censors.Store(true) // so another replica has to propose it
		require.NoError(t, h.Submit(tx))
		c.await("it is executed", func() bool { return h.server.Check(tx) != nil })
		h.censors.Store(false)
	}
}

func TestRandomFaults(t *testing.T) {
	if *chaos == 0 {
		t.Skip("needs -chaos")
	}
	eachSize(t, 10, func(t *testing.T, c *cluster, faulty, _ []*host) {
		w := c.work()
		for end := time.Now().Add(*chaos); time.Now().Before(end); {
			var undo []func()
			for _, i := range rand.Perm(len(c.hosts))[:len(faulty)] {
				h := c.hosts[i]
				switch rand.N(4) {
				case 0:
					h.halt()
					undo = append(undo, h.start)
				case 1:
					h.isolate()
					undo = append(undo, h.rejoin)
				default:
					h.Lie(server.Faults{FalseAnswers: rand.N(2) == 0, Replay: rand.N(2) == 0, Withhold: rand.N(4) == 0})
					h.censors.Store(rand.N(2) == 0)
					h.tamper([]rewriter{h.voteTwice(), corrupt(new(atomic.Int64))}[rand.N(2)])
					undo = append(undo, func() { h.Lie(server.Faults{}); h.censors.Store(false); h.tamper(passOn); h.rejoin() })
				}
			}
			for range 1 + rand.N(4) {
				w.proceed("random faults")
			}
			for _, f := range undo {
				f()
			}
			if rand.N(2) == 0 {
				c.level(c.hosts...)
			}
		}
		w.finish()
		c.level(c.hosts...)
		t.Log(c)
	})
}
