package bootstrap

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

// slowAnswer is how much longer an acceptor that runs may take. Its answer costs two syncs, of up to
// 2 s each, and may wait behind the answer to another proposer.
const slowAnswer = 10 * time.Second

// whileReachable returns the context for a request that makes a peer write to its disk. It ends when the
// peer has been silent for timeout, and at most slowAnswer later than that. Meanwhile the peer is asked
// for its genesis, which every build answers without its disk. The caller must call stop.
func (f *Bootstrapper) whileReachable(ctx context.Context, peer string, timeout time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, timeout+slowAnswer)
	var wg sync.WaitGroup
	wg.Go(func() {
		silence := time.AfterFunc(timeout, cancel)
		defer silence.Stop()
		for wait.Sleep(ctx, timeout/2) {
			_, err := f.call(ctx, peer, MethodGenesis, nil)
			if _, answered := errors.AsType[*transport.RemoteError](err); answered || err == nil {
				silence.Reset(timeout)
			}
		}
	})
	return ctx, func() {
		cancel()
		wg.Wait()
	}
}
