package transport

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// Strangers may use up what a node takes of new connections. Whoever was a peer before is let in
// all the same, or four machines could keep a cluster from coming together again.
func TestStrangersDoNotShutAPeerOut(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net, a, b, book := memPair(t)
		a.Handle(ClassCommand, echo)
		_, err := ask(within(t, time.Second), b, "a", "hello")
		require.NoError(t, err)
		net.Isolate("10.0.0.2:7000")
		time.Sleep(15 * time.Second)
		require.Nil(t, a.current("b", ctl))
		net.Rejoin("10.0.0.2:7000")

		ctx, cancel := context.WithCancel(t.Context())
		var flood sync.WaitGroup
		for i := range 8 {
			conn, err := net.Listen(fmt.Sprintf("10.0.9.%d:7000", i+1))
			require.NoError(t, err)
			cfg := config(conn, fmt.Sprint("x", i), 1)
			cfg.Secrets = [][]byte{secretB}
			x := start(t, cfg, book)
			for range 4 {
				flood.Go(func() {
					for ctx.Err() == nil {
						_ = x.Probe(ctx, "a")
						time.Sleep(10 * time.Millisecond)
					}
				})
			}
		}
		time.Sleep(1500 * time.Millisecond)
		refused := 0
		for range 20 {
			if err := b.Probe(ctx, "a"); err != nil {
				refused++
			}
			time.Sleep(110 * time.Millisecond)
		}
		cancel()
		flood.Wait()
		require.Zero(t, refused, "of 20")
	})
}
