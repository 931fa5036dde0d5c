package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport/memnet"
)

// openEcho opens a stream from a to b and returns a function that makes one round trip on it.
func openEcho(t *testing.T, a, b *Transport) func() error {
	b.Handle(ClassCommand, echo)
	s, err := a.Open(t.Context(), b.Self().Name, ClassCommand)
	require.NoError(t, err)
	t.Cleanup(s.Cancel)
	return func() error {
		if err := s.WriteFrames(appendFrame(nil, 1, []byte("x"))); err != nil {
			return err
		}
		_, _, err := s.ReadFrame()
		return err
	}
}

func TestAStreamOutlivesTheSecretOfItsHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, b, book := memPair(t)
		trip := openEcho(t, a, b)
		oldBeacon := a.SealBeacon([]byte("x"))
		for _, secrets := range [][][]byte{{secretA, secretB}, {secretB, secretA}, {secretB}} {
			for _, n := range []*Transport{a, b} {
				require.NoError(t, n.SetSecrets(secrets))
				time.Sleep(2 * trustGrace)
				require.NoError(t, trip())
				require.NoError(t, a.Probe(t.Context(), "b"))
				require.NoError(t, b.Probe(t.Context(), "a"))
				require.NoError(t, a.WritePacket([]byte("x"), b.Self().Addr, "b#1"))
				require.Equal(t, "x", string((<-b.Packets()).Data))
			}
		}
		_, err := b.OpenBeacon(oldBeacon)
		require.Error(t, err)
		_, err = ask(t.Context(), mem(t, net, "old", 1, "10.0.0.3:7000", book), "b", "x")
		require.ErrorIs(t, err, ErrIdentity)

		require.ErrorContains(t, a.SetSecrets([][]byte{[]byte("short")}), "5 bytes")
		require.NoError(t, a.Probe(t.Context(), "b"), "a refused change changes nothing")
	})
}

func TestAPeerWithOnlyARemovedSecretIsDisconnected(t *testing.T) {
	for _, remover := range []string{"dialer", "acceptor"} {
		synctest.Test(t, func(t *testing.T) {
			_, a, b, _ := memPair(t)
			trip := openEcho(t, a, b)
			n := map[string]*Transport{"dialer": a, "acceptor": b}[remover]
			require.NoError(t, n.SetSecrets([][]byte{secretB, secretA}))
			time.Sleep(2 * trustGrace)
			require.NoError(t, trip(), remover)
			require.NoError(t, n.SetSecrets([][]byte{secretB}))
			time.Sleep(5 * time.Second)
			require.ErrorIs(t, trip(), ErrIdentity, remover)
		})
	}
}

func TestAProofIsOfNoUseToThePeerThatReceivesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, _ := memPair(t)
		require.NoError(t, openEcho(t, a, b)())
		require.NoError(t, a.SetSecrets([][]byte{secretB}))
		state := a.current("b", classes[ClassCommand].purpose).conn.ConnectionState().TLS
		own, err := a.id.Prove(state, true)
		require.NoError(t, err)
		require.False(t, a.id.Trusts(state, true, own))
	})
}

func TestARefusalIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, book := memnet.New(1), &pages{}
		a := mem(t, net, "a", 1, "10.0.0.1:7000", book)
		for _, other := range []struct {
			cluster string
			secrets [][]byte
			want    string
		}{
			{"test", [][]byte{secretB}, "has a different secret"},
			{"other", [][]byte{secretB}, "has a different secret"},
			{"other", [][]byte{secretB, secretA}, `its cluster name is not "test"`},
			{"test", [][]byte{secretB, secretA}, "a first secret that this node lacks"},
		} {
			conn, err := net.Listen("10.0.0.2:7000")
			require.NoError(t, err)
			cfg := config(conn, "b", 1)
			cfg.Cluster, cfg.Secrets = other.cluster, other.secrets
			b := start(t, cfg, book)
			require.ErrorIs(t, a.Probe(t.Context(), "b"), ErrIdentity)
			require.Contains(t, a.ExplainRefusal(t.Context(), b.Self().Addr), other.want)
			require.NoError(t, b.Close())
			require.Empty(t, a.ExplainRefusal(context.Background(), b.Self().Addr), "nobody answers")
		}
	})
}
