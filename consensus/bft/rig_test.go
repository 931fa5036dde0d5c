package bft_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
)

const (
	blockTime = 20 * time.Millisecond
	testTTL   = 3 * time.Second
)

var quiet = slog.New(slog.DiscardHandler)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicOf(name string) ed25519.PublicKey {
	return ed25519.PublicKey(keyOf(name)[ed25519.SeedSize:])
}

func replicaOf(i int) bft.Replica {
	name := fmt.Sprint("r", i)
	return bft.Replica{Name: name, Addr: name + ".test:1", PeerAddr: name + ".test:2", Key: publicOf(name)}
}

// charterOf has the members alice, bob and carol. Each may write below its name and "shared/".
func charterOf(replicas int) bft.Charter {
	c := bft.Charter{Name: "test", Version: 1}
	for i := range replicas {
		c.Replicas = append(c.Replicas, replicaOf(i))
	}
	for _, name := range []string{"alice", "bob", "carol"} {
		c.Members = append(c.Members, bft.Member{Name: name, Key: publicOf(name), Write: []string{name + "/", "shared/"}, Read: []string{"public/"}})
	}
	return c
}

// approvals returns those of the first n replicas.
func approvals(c, next bft.Charter, n int) (all [][]byte) {
	for _, r := range c.Replicas[:n] {
		all = append(all, c.Approve(next, keyOf(r.Name)))
	}
	return all
}

// pipeListener accepts in-memory connections.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

type testReplica struct {
	*server.Server
	lag    time.Duration // after which it applies a block
	blocks chan [][]byte
}

// rig is a cluster of real servers over a stub engine, which orders whatever is submitted.
type rig struct {
	t       testing.TB
	charter bft.Charter
	ctx     context.Context
	stop    context.CancelFunc
	work    sync.WaitGroup
	wake    chan struct{}

	mu        sync.Mutex
	replicas  []*testReplica
	listeners map[string]*pipeListener
	conns     map[string][]net.Conn // by member
	isolated  map[string]bool       // members
	pool      [][]byte
	log       [][]byte             // every transaction that was ordered
	censor    func(tx []byte) bool // drops the transactions for which it is true
	clients   []*bft.Client
}

// inBubble runs a test in fake time, with four and with seven replicas.
func inBubble(t *testing.T, test func(t *testing.T, r *rig)) {
	for _, n := range []int{4, 7} {
		t.Run(fmt.Sprint(n, " replicas"), func(t *testing.T) { withCharter(t, charterOf(n), test) })
	}
}

func withCharter(t *testing.T, c bft.Charter, test func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, c)
		defer r.close()
		test(t, r)
	})
}

// newRig makes the first f replicas faster than the others. They are the ones that lie, so a client
// that believed them would do so before it heard the truth.
func newRig(t testing.TB, c bft.Charter) *rig {
	r := &rig{t: t, charter: c, wake: make(chan struct{}, 1), listeners: map[string]*pipeListener{}, conns: map[string][]net.Conn{}, isolated: map[string]bool{}}
	r.ctx, r.stop = context.WithTimeout(context.Background(), 10*time.Minute)
	for i, replica := range c.Replicas {
		r.start(replica, time.Duration(max(0, i+1-c.Faults()))*time.Millisecond, nil)
	}
	var consents [][]byte
	for _, replica := range r.replicas {
		consents = append(consents, replica.Consent(server.NewestRules))
	}
	upgrade := r.replicas[0].Upgrade(server.NewestRules, consents)
	for _, replica := range r.replicas {
		_, err := replica.Apply(1, [][]byte{upgrade})
		require.NoError(t, err)
	}
	r.work.Go(r.order)
	return r
}

func (r *rig) start(who bft.Replica, lag time.Duration, checkpoint []byte) {
	s, err := server.New(server.Config{Charter: r.charter, Key: keyOf(who.Name), Log: quiet})
	require.NoError(r.t, err)
	if checkpoint != nil {
		require.NoError(r.t, s.Restore(checkpoint, sha256.Sum256(checkpoint)))
	}
	replica := &testReplica{Server: s, lag: lag, blocks: make(chan [][]byte, 16)}
	r.replicas = append(r.replicas, replica)
	s.Serve(r.listen(who.Addr), submitter{r, s})
	r.work.Go(func() {
		for txs := range replica.blocks {
			time.Sleep(lag)
			_, err := s.Apply(s.Height()+1, txs)
			assert.NoError(r.t, err)
		}
	})
}

func (r *rig) listen(addr string) net.Listener {
	r.listeners[addr] = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	return r.listeners[addr]
}

// join starts a replica from the checkpoint of another.
func (r *rig) join(who bft.Replica) {
	for ; ; time.Sleep(time.Millisecond) {
		synctest.Wait()
		if r.level() {
			break
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start(who, time.Millisecond, r.replicas[0].Checkpoint())
}

func (r *rig) level() bool {
	return !slices.ContainsFunc(r.replicas, func(o *testReplica) bool { return o.Height() != r.replicas[0].Height() })
}

type submitter struct {
	rig    *rig
	server *server.Server
}

func (s submitter) Submit(tx []byte) error {
	if err := s.server.Check(tx); err != nil {
		return err
	}
	r := s.rig
	r.mu.Lock()
	defer r.mu.Unlock()
	if (r.censor == nil || !r.censor(tx)) && !slices.ContainsFunc(r.pool, func(o []byte) bool { return slices.Equal(o, tx) }) {
		r.pool = append(r.pool, tx)
		if !server.SpanOf(tx).Lazy {
			r.poke()
		}
	}
	return nil
}

func (r *rig) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// inject puts transactions into the next block unchecked, as a lying proposer can.
func (r *rig) inject(txs ...[]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pool = append(r.pool, txs...)
	r.poke()
}

func (r *rig) setCensor(f func(tx []byte) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.censor = f
}

func (r *rig) ordered() [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.log)
}

func (r *rig) order() {
	for {
		select {
		case <-r.wake:
		case <-r.ctx.Done():
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, replica := range r.replicas {
				close(replica.blocks)
			}
			return
		}
		time.Sleep(blockTime)
		r.mu.Lock()
		txs, replicas := r.pool, slices.Clone(r.replicas)
		r.pool, r.log = nil, append(r.log, txs...)
		r.mu.Unlock()
		for _, replica := range replicas {
			if len(txs) > 0 {
				replica.blocks <- txs
			}
		}
	}
}

// lie gives the first f replicas these faults.
func (r *rig) lie(f server.Faults) {
	for _, replica := range r.replicas[:r.charter.Faults()] {
		replica.Lie(f)
	}
}

func (r *rig) dialer(member string) bft.Option {
	return bft.WithDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		r.mu.Lock()
		l, isolated := r.listeners[addr], r.isolated[member]
		r.conns[member] = append(r.conns[member], near)
		r.mu.Unlock()
		if l == nil || isolated {
			return nil, errors.New("no route")
		}
		select {
		case l.conns <- far:
			return near, nil
		case <-l.closed:
			return nil, errors.New("connection refused")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
}

// isolate cuts a member's connections. It can make new ones once isolated is false.
func (r *rig) isolate(member string, isolated bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns[member] {
		_ = c.Close()
	}
	r.conns[member], r.isolated[member] = nil, isolated
}

func (r *rig) tryDial(c bft.Charter, member string) (*bft.Client, error) {
	client, err := bft.Dial(r.within(5*time.Second), c, keyOf(member), r.dialer(member), bft.WithSessionTTL(testTTL), bft.WithLogger(quiet))
	if err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.clients = append(r.clients, client)
	}
	return client, err
}

func (r *rig) dial(member string) *bft.Client {
	c, err := r.tryDial(r.charter, member)
	require.NoError(r.t, err)
	return c
}

func (r *rig) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(r.ctx, d)
	r.t.Cleanup(cancel)
	return ctx
}

// close also checks that all replicas have the same state, and that it survives a restore.
func (r *rig) close() {
	for _, c := range r.clients {
		_ = c.Close() // it fails for an isolated member
	}
	r.stop()
	r.work.Wait()
	want := r.replicas[0].Checkpoint()
	for i, replica := range r.replicas {
		assert.NoError(r.t, replica.Close())
		assert.True(r.t, slices.Equal(want, replica.Checkpoint()), "replica %d has diverged", i)
	}
	if assert.NoError(r.t, r.replicas[0].Restore(want, sha256.Sum256(want))) {
		assert.True(r.t, slices.Equal(want, r.replicas[0].Checkpoint()), "the restored state differs")
	}
}
