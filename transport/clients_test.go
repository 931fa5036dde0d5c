package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport/memnet"
)

// memClient runs a client that knows the nodes of book, and is not listed there.
func memClient(t *testing.T, network *memnet.Net, name string, boot uint64, at string, book *pages) *Transport {
	conn, err := network.Listen(at)
	require.NoError(t, err)
	cfg := config(conn, name, boot)
	cfg.Client = true
	client := start(t, cfg, &pages{})
	client.Use(book)
	return client
}

func TestAClientBeyondTheLimitIsToldUntilThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, b, book := memPair(t)
		b.Handle(ClassCommand, echo)
		b.mu.Lock()
		b.clients.limit = 1
		b.mu.Unlock()
		first, second := memClient(t, network, "first", 1, "10.0.0.3:7000", book), memClient(t, network, "second", 1, "10.0.0.4:7000", book)
		_, err := ask(t.Context(), first, "b", "x")
		require.NoError(t, err)
		_, err = ask(t.Context(), second, "b", "x")
		require.ErrorIs(t, err, ErrOverloaded)
		require.ErrorContains(t, second.ClientLimit(), "the node b has reached its limit")
		synctest.Wait()

		b.mu.Lock()
		for range maxConnections - 1 { // these stand for other members
			b.fresh[new(quic.Conn)] = struct{}{}
		}
		b.mu.Unlock()
		_, err = ask(t.Context(), a, "b", "x")
		b.mu.Lock()
		clear(b.fresh)
		b.mu.Unlock()
		require.NoError(t, err, "the last place of members is free")

		require.NoError(t, first.Close())
		time.Sleep(refusalLasts)
		require.NoError(t, second.ClientLimit())
		_, err = ask(t.Context(), second, "b", "x")
		require.NoError(t, err)
	})
}

func TestClientsAndMembersHaveStreamsOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, b, book := memPair(t)
		b.Handle(ClassCommand, echo)
		client := memClient(t, network, "client", 1, "10.0.0.3:7000", book)
		fill := func(members, clients int) {
			time.Sleep(time.Second) // the last streams end
			b.mu.Lock()
			defer b.mu.Unlock()
			b.open[ClassCommand], b.clients.open[ClassCommand] = members, clients
		}
		fill(0, classes[ClassCommand].clients)
		_, err := ask(t.Context(), client, "b", "x")
		require.ErrorIs(t, err, ErrOverloaded)
		_, err = ask(t.Context(), a, "b", "x")
		require.NoError(t, err)

		fill(classes[ClassCommand].perNode, 0)
		_, err = ask(t.Context(), client, "b", "x")
		require.NoError(t, err)
	})
}

func TestAClientAnswersOnlyOverItsOwnConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, b, book := memPair(t)
		client := memClient(t, network, "client", 1, "10.0.0.3:7000", book)
		client.Handle(ClassCommand, echo)
		book.set(client.Self())
		_, err := client.Identify(t.Context(), "a")
		require.NoError(t, err)
		_, err = ask(t.Context(), a, "client", "x")
		require.NoError(t, err)
		_, err = ask(t.Context(), b, "client", "x")
		require.ErrorAs(t, err, new(*peerDownError))
	})
}

func TestAClientDoesNotTakeTheNameOfASlowMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, b, book := memPair(t)
		b.Handle(ClassCommand, echo)
		_, err := ask(t.Context(), a, "b", "x")
		require.NoError(t, err)
		network.Hold("10.0.0.1:7000", 3*time.Second)
		client := memClient(t, network, "a", 2, "10.0.0.3:7000", book)
		_, err = ask(t.Context(), client, "b", "x")
		require.ErrorIs(t, err, errNamesake)
		require.Error(t, client.Namesake())
		_, err = ask(t.Context(), a, "b", "x")
		require.NoError(t, err)
	})
}

func TestRelaysHaveALimitOfTheirOwn(t *testing.T) {
	relay := &Transport{cfg: Config{Name: "a", TCP: TCP{Dial: true}}}
	relay.tcp.relayed.Store(maxRelayed - 2)
	release, err := relay.reserveRelay()
	require.NoError(t, err)
	_, err = relay.reserveRelay()
	require.ErrorContains(t, err, "limit of 2048 relayed TCP connections")
	require.EqualValues(t, 1, relay.TCPStats().Refused)
	release()
	_, err = relay.reserveRelay()
	require.NoError(t, err)
}
