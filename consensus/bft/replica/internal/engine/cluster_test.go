package engine

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
)

// patience bounds each wait. No test depends on anything being faster.
const patience = 90 * time.Second

// port stays bound for a whole test, so that nobody can take it while its replica is down.
type port struct {
	net.Listener
	current atomic.Pointer[opening]
}

// opening is a port's listener for one run of a replica.
type opening struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPort(tb testing.TB) *port {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(tb, err)
	p := &port{Listener: l}
	_ = p.open().Close()
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			o := p.current.Load()
			select {
			case o.conns <- conn:
			case <-o.closed:
				_ = conn.Close()
			}
		}
	})
	tb.Cleanup(func() {
		_ = l.Close()
		wg.Wait()
	})
	return p
}

func (p *port) open() net.Listener {
	o := &opening{Listener: p.Listener, conns: make(chan net.Conn), closed: make(chan struct{})}
	p.current.Store(o)
	return o
}

func (o *opening) Accept() (net.Conn, error) {
	select {
	case conn := <-o.conns:
		return conn, nil
	case <-o.closed:
		return nil, net.ErrClosed
	}
}

func (o *opening) Close() error {
	o.once.Do(func() { close(o.closed) })
	return nil
}

type rewriter func(to string, f mesh.Frame) []mesh.Frame

// host is the place of one replica.
type host struct {
	*Engine      // nil while it is down
	bft.Replica  // its entry in the charter
	cluster      *cluster
	private      ed25519.PrivateKey
	path         string
	client, peer *port

	rewrite  atomic.Pointer[rewriter]
	censors  atomic.Bool
	censored atomic.Int64
	extra    atomic.Pointer[[][]byte] // added to its proposals
}

// cluster is real replicas on loopback. Only the test's goroutine starts and stops them.
type cluster struct {
	tb        testing.TB
	charter   bft.Charter
	hosts     []*host
	members   map[string]ed25519.PrivateKey
	every     int64
	configure func(*Config) // changes the settings of each start, if set
	log       logtest.Buffer
	cut       sync.Map // the names of the replicas that are cut off
}

func newKey() (ed25519.PublicKey, ed25519.PrivateKey) {
	public, private, _ := ed25519.GenerateKey(nil)
	return public, private
}

// newCluster starts n replicas that take a checkpoint after every so many blocks.
func newCluster(tb testing.TB, n int, every int64) *cluster {
	c := planCluster(tb, n, every)
	for _, h := range c.hosts {
		h.start()
	}
	for _, h := range c.hosts {
		c.await("all run consensus", func() bool { return h.currentChain() != nil })
	}
	return c
}

// planCluster is newCluster without the start.
func planCluster(tb testing.TB, n int, every int64) *cluster {
	c := &cluster{tb: tb, charter: bft.Charter{Name: "test", Version: 1}, members: map[string]ed25519.PrivateKey{}, every: every}
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Log(c.log.String())
		}
	})
	for name, prefix := range map[string]string{"alice": "", "bob": "", "mallory": "mallory/"} {
		m := bft.Member{Name: name, Write: []string{prefix}}
		m.Key, c.members[name] = newKey()
		c.charter.Members = append(c.charter.Members, m)
	}
	for range n {
		c.charter.Replicas = append(c.charter.Replicas, c.newHost().Replica)
	}
	return c
}

func (c *cluster) newHost() *host {
	h := &host{cluster: c, path: c.tb.TempDir(), client: newPort(c.tb), peer: newPort(c.tb)}
	h.Replica = bft.Replica{Name: fmt.Sprintf("r%d", len(c.hosts)), Addr: h.client.Addr().String(), PeerAddr: h.peer.Addr().String()}
	h.Key, h.private = newKey()
	c.hosts = append(c.hosts, h)
	c.tb.Cleanup(h.halt)
	return h
}

func isEmpty(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return len(entries) == 0
}

func (h *host) launch(charter bft.Charter) (err error) {
	c := h.cluster
	timeout := 2 * DefaultTimeout // halves the polling of the many replicas that tests run at once
	if _, benchmark := c.tb.(*testing.B); benchmark {
		timeout = DefaultTimeout
	}
	cfg := Config{
		Timeout: timeout,
		Charter: charter, Key: h.private, Dir: h.path, New: isEmpty(h.path), Listener: h.client.open(), PeerListener: h.peer.open(),
		Log: slog.New(slog.NewTextHandler(&c.log, nil)), checkpointEvery: c.every, rewrite: h.send, propose: h.propose,
	}
	if c.configure != nil {
		c.configure(&cfg)
	}
	h.Engine, err = Start(context.Background(), cfg)
	return err
}

func (h *host) propose(txs [][]byte) [][]byte {
	if h.censors.Load() {
		h.censored.Add(int64(len(txs)))
		return nil
	}
	if extra := h.extra.Load(); extra != nil {
		return append(txs, *extra...)
	}
	return txs
}

func (h *host) send(to string, f mesh.Frame) []mesh.Frame {
	for _, name := range []string{h.Name, to} {
		if _, cut := h.cluster.cut.Load(name); cut {
			return nil
		}
	}
	if rewrite := h.rewrite.Load(); rewrite != nil {
		return (*rewrite)(to, f)
	}
	return []mesh.Frame{f}
}

func (h *host) start() {
	h.cluster.tb.Helper()
	require.NoError(h.cluster.tb, h.launch(h.cluster.charter))
}

func (h *host) halt() {
	if h.Engine != nil {
		assert.NoError(h.cluster.tb, h.Err(), h.Name)
		assert.NoError(h.cluster.tb, h.Close(), h.Name)
		h.Engine = nil
	}
}

func (h *host) tamper(r rewriter) { h.rewrite.Store(&r) }

// isolate drops all frames between h and the other replicas, without a notice to either side.
func (h *host) isolate() { h.cluster.cut.Store(h.Name, true) }

// rejoin ends the links that lost frames, as TCP would.
func (h *host) rejoin() {
	h.cluster.cut.Delete(h.Name)
	for _, l := range h.mesh.Links() {
		l.Close()
	}
}

func (c *cluster) dial(member string, opts ...bft.Option) *bft.Client {
	opts = append([]bft.Option{bft.WithSessionTTL(time.Minute), bft.WithLogger(slog.New(slog.NewTextHandler(&c.log, nil)))}, opts...)
	client, err := bft.Dial(c.context(), c.charter, c.members[member], opts...)
	require.NoError(c.tb, err)
	c.tb.Cleanup(func() { _ = client.Close() })
	return client
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	c.tb.Cleanup(cancel)
	return ctx
}

func (c *cluster) await(what string, done func() bool) {
	c.tb.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) || c.tb.Failed() {
			c.tb.Fatalf("waited in vain until %s:\n%s", what, c)
		}
	}
}

func (c *cluster) running() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.Engine == nil })
}

func (c *cluster) String() string {
	var b strings.Builder
	for _, h := range c.running() {
		s := h.Status()
		_, _ = fmt.Fprintf(&b, "%s: height %d, view changes %d, peers %v, error %v", h.Name, s.Height, s.ViewChanges, s.Peers, s.Err)
		if chain := h.currentChain(); chain != nil {
			round := chain.consensus.GetRoundState()
			_, _ = fmt.Fprintf(&b, ", round %d %v %v %v", round.Round, round.Step, round.Votes.Prevotes(round.Round).BitArray(), round.Votes.Precommits(round.Round).BitArray())
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (c *cluster) top() (height int64) {
	for _, h := range c.running() {
		height = max(height, h.height.Load())
	}
	return height
}

// level waits until the hosts have every block that any replica has now.
func (c *cluster) level(hosts ...*host) {
	c.tb.Helper()
	top := c.top()
	c.await(fmt.Sprint("all have block ", top), func() bool {
		return !slices.ContainsFunc(hosts, func(h *host) bool { return h.height.Load() < top })
	})
}

// grow writes until the chain is longer by some blocks.
func (c *cluster) grow(client *bft.Client, blocks int64) {
	c.tb.Helper()
	for goal := c.top() + blocks; c.top() < goal; {
		_, err := client.KV("").Put(c.context(), "filler", []byte(fmt.Sprint(c.top())))
		require.NoError(c.tb, err, "%s", c)
	}
}

// amend applies a change to the charter with the approvals of the running replicas.
func (c *cluster) amend(client *bft.Client, change func(*bft.Charter)) {
	c.tb.Helper()
	next := c.charter.Clone()
	next.Version++
	change(&next)
	var approvals [][]byte
	for _, h := range c.running() {
		approvals = append(approvals, c.charter.Approve(next, h.private))
	}
	require.NoError(c.tb, client.Amend(c.context(), next, approvals...))
	c.charter = next
}
