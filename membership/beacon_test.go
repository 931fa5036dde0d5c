package membership

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

// segment is the air of a network in memory.
type segment struct {
	mu  sync.Mutex // guards all
	all []*ear
}

type ear struct {
	on    *segment
	heard chan []byte
	sent  atomic.Int64 // beacons of this node
	once  sync.Once
}

func (s *segment) join() *ear {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := &ear{on: s, heard: make(chan []byte, 1024)}
	s.all = append(s.all, e)
	return e
}

func (e *ear) Send(b []byte) error {
	e.on.mu.Lock()
	defer e.on.mu.Unlock()
	e.sent.Add(1)
	for _, other := range e.on.all {
		select {
		case other.heard <- b:
		default:
		}
	}
	return nil
}

func (e *ear) Hear(buf []byte) (int, netip.Addr, error) {
	b, open := <-e.heard
	if !open {
		return 0, netip.Addr{}, net.ErrClosed
	}
	return copy(buf, b), netip.AddrFrom4([4]byte{10, 0, 0, 99}), nil
}

func (e *ear) Close() error {
	e.once.Do(func() {
		e.on.mu.Lock()
		defer e.on.mu.Unlock()
		e.on.all = slices.DeleteFunc(e.on.all, func(o *ear) bool { return o == e })
		close(e.heard)
	})
	return nil
}

func TestNodesWithoutAnyAddressFindEachOther(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net, lan := memnet.New(1), &segment{}
		var nodes []*testNode
		var ears []*ear
		come := func(secret []byte) *testNode {
			e := lan.join()
			n := bring(t, net, len(nodes), []string{"lan://"}, func(c *nodeConfig) { c.air, c.secret = e, secret })
			nodes, ears = append(nodes, n), append(ears, e)
			return n
		}
		defer func() {
			for _, n := range nodes {
				n.stop()
			}
		}()
		sees := func(n *testNode, others int, within time.Duration) {
			t.Helper()
			for end := time.Now().Add(within); len(slices.Collect(n.Members())) != others; time.Sleep(10 * time.Millisecond) {
				require.True(t, time.Now().Before(end), "%v", slices.Collect(n.Members()))
			}
		}
		for range 3 {
			come(secret)
		}
		for _, n := range nodes {
			sees(n, 3, 2*time.Second)
		}
		time.Sleep(10 * time.Minute)
		before := ears[0].sent.Load()
		late := come(secret)
		sees(late, 4, time.Second)
		stranger := come([]byte("another secret, as long"))
		time.Sleep(10 * time.Minute)
		sees(stranger, 1, 0)
		require.NotEmpty(t, stranger.Foreign(), "it can say why it is alone")
		sees(late, 4, 0)
		require.Less(t, ears[0].sent.Load()-before, int64(30), "two a minute, and an answer for each who comes")
		require.NotEmpty(t, late.Foreign())
		stranger.stop()
		time.Sleep(10 * time.Minute)
		require.Empty(t, late.Foreign(), "it has gone, perhaps to come back with the right secret")
	})
}

func TestOnlyWhatANodeOfThisClusterSaysIsABeacon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, lan := memnet.New(1), &segment{}
		n := bring(t, net, 0, []string{"lan://"}, func(c *nodeConfig) { c.air = lan.join() })
		defer n.stop()
		b := newBeacon(lan.join(), n.net, n.logs, &n.port.foreign)
		defer b.air.Close()
		for text, good := range map[string]bool{
			"10.0.0.2:7000": true, "[fd00::1]:7000": true, "127.0.0.1:7000": false, "10.0.0.2": false, "": false, ip(0): false,
		} {
			a, ours := b.read(n.net.SealBeacon([]byte(text)))
			require.Equal(t, good, a.IsValid(), text)
			require.True(t, ours)
		}
		_, ok := b.read([]byte("10.0.0.2:7000"))
		require.False(t, ok, "it is not sealed")
		for i := range 2 * maxSeeds {
			b.hear(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 7000))
		}
		found, _ := b.Discover(t.Context())
		require.Len(t, found, maxSeeds)
		time.Sleep(beaconStale + time.Second)
		found, _ = b.Discover(t.Context())
		require.Empty(t, found, "who is silent is gone")
	})
}

func TestBeaconsAreHeardOnARealNetwork(t *testing.T) { netns.Run(t, beaconsAreHeard) }

func beaconsAreHeard(t *testing.T) {
	a, b := newMulticast(), newMulticast()
	defer a.Close()
	heard := make(chan string, 100)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer b.Close()
	wg.Go(func() {
		for buf := make([]byte, maxBeacon); ; {
			n, _, err := b.Hear(buf)
			if err != nil {
				return
			}
			heard <- string(buf[:n])
		}
	})
	require.NoError(t, b.Send([]byte("b")))
	timeout := time.After(time.Minute)
	for {
		require.NoError(t, a.Send([]byte("a")))
		select {
		case one := <-heard:
			if one == "a" {
				addr, err := LANAddr()
				require.NoError(t, err)
				require.Equal(t, netns.Addr, addr)
				return
			}
		case <-time.After(50 * time.Millisecond):
		case <-timeout:
			t.Fatal("no beacon was heard")
		}
	}
}
