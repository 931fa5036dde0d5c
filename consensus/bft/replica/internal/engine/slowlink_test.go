package engine

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// slowListener limits each direction of each connection to 2 Mbit/s.
type slowListener struct{ net.Listener }

type slowConn struct{ net.Conn }

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return slowConn{conn}, err
}

func transmit(bytes int) { <-time.After(time.Duration(bytes) * time.Second / 250_000) }

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	transmit(n)
	return n, err
}

func (c slowConn) Write(b []byte) (int, error) {
	transmit(len(b))
	return c.Conn.Write(b)
}

func TestLargeWritesOverSlowLinksAreOrderedOnceAndNeverForwarded(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const size = 200_000
	c, writes := planCluster(t, 4, 0), testsize.Pick(2, 10)
	var forwarded atomic.Bool
	for _, h := range c.hosts {
		h.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
			if f.Kind == kindTx && len(f.Body) > size {
				forwarded.Store(true)
			}
			return []mesh.Frame{f}
		})
	}
	c.startWith(func(cfg *Config) { cfg.Timeout, cfg.PeerListener = DefaultTimeout, slowListener{cfg.PeerListener} })
	ctx, store := c.context(), c.dial("bob").KV("")
	hold, err := c.dial("alice").Mutex("m").Lock(ctx)
	require.NoError(t, err)
	var wg sync.WaitGroup
	for i := range writes {
		wg.Go(func() {
			_, err := store.Put(ctx, fmt.Sprint(i), make([]byte, size))
			assert.NoError(t, err)
		})
	}
	wg.Wait()
	require.NoError(t, hold.Unlock(ctx))
	require.False(t, forwarded.Load())
	c.level(c.hosts[0])
	blocks, ordered := c.hosts[0].currentChain().blocks, 0
	for height := range blocks.Height() {
		ordered += blocks.LoadBlockMeta(height+1).BlockSize / size
	}
	require.Equal(t, writes, ordered)
}

func TestProposalsShrinkAfterFailedRoundsAndKeepRoomForSmallRequests(t *testing.T) {
	p := newPool(func([]byte) error { return nil })
	for i := range int64(10) {
		require.NoError(t, p.add(append(numbers(i), make([]byte, 40_000)...), false))
	}
	require.NoError(t, p.add([]byte("renewal"), false))
	for round, large := range []int{3, 1, 1, 0} {
		allowance := p.expect(int32(round))
		txs := p.ReapMaxBytesMaxGas(maxBlockBytes, -1)
		require.Len(t, txs, large+1)
		require.Equal(t, types.Tx("renewal"), txs[large])
		require.Equal(t, round > 0 && large > 0, allowance > 0)
	}
}

func TestARequestExpiresUnlessItIsOfferedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(func([]byte) error { return nil })
		require.NoError(t, p.add([]byte("abandoned"), false))
		for range 2 {
			require.NoError(t, p.add([]byte("wanted"), false))
			time.Sleep(poolTTL / 2)
		}
		p.overdue(0)
		require.Equal(t, types.Txs{types.Tx("wanted")}, p.ReapMaxBytesMaxGas(maxBlockBytes, -1))
	})
}
