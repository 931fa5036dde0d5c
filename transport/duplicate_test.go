package transport

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

// A seed may be an address that no node advertises, such as that of a service in front of them.
// Who dials it may meet a peer that has dialed us long ago. Both ends must keep the same
// connection, whichever hears of the other's choice first.
func TestADialByAnotherAddressLeavesAConnection(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			net, book := memnet.New(seed), &pages{}
			net.SetAll(memnet.Rule{Delay: time.Millisecond, Jitter: time.Millisecond})
			b := mem(t, net, "b", 1, "10.0.0.2:7000", book)
			conn, err := net.Listen("10.0.0.1:7000")
			require.NoError(t, err)
			cfg := config(conn, "a", 1)
			cfg.Advertise = netip.MustParseAddrPort("10.0.0.9:7000")
			a := start(t, cfg, book)
			b.Handle(ClassCommand, echo)
			_, err = ask(within(t, time.Second), a, "b", "hello")
			require.NoError(t, err)
			time.Sleep(simultaneous + time.Second)
			c, err := b.DialGossip(within(t, time.Second), addrPort(conn.LocalAddr()), "")
			require.NoError(t, err)
			require.NoError(t, c.Close())
			time.Sleep(time.Second)
			require.NotNil(t, a.current("b", ctl), "seed %d", seed)
			require.NotNil(t, b.current("a", ctl), "seed %d", seed)
		})
	}
}

// Such a seed is asked every few seconds, for ever. What lasts long, such as watches, must not keep
// a connection for each time, until there is room for no other.
func TestDialsByAnotherAddressLeaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, book := memnet.New(1), &pages{}
		net.SetAll(memnet.Rule{Delay: time.Millisecond})
		b := mem(t, net, "b", 1, "10.0.0.2:7000", book)
		conn, err := net.Listen("10.0.0.1:7000")
		require.NoError(t, err)
		cfg := config(conn, "a", 1)
		cfg.Advertise = netip.MustParseAddrPort("10.0.0.9:7000")
		a := start(t, cfg, book)
		b.Handle(ClassWatch, echo)
		b.Handle(ClassBulk, echo)
		for range 2 * maxPerPeer {
			s, err := a.Open(within(t, time.Second), "b", ClassWatch)
			require.NoError(t, err)
			defer s.Cancel()
			time.Sleep(10 * time.Second)
			c, err := b.DialGossip(within(t, time.Second), addrPort(conn.LocalAddr()), "")
			require.NoError(t, err)
			require.NoError(t, c.Close())
		}
		s, err := a.Open(within(t, 10*time.Second), "b", ClassBulk)
		require.NoError(t, err)
		s.Cancel()
	})
}
