package consensus

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Of a node with a replica, whose state is still in memory, and of one without, whose
// Transport still reaches the voters.
func TestNoReadThatMayBeOldIsAnsweredAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.stop()
		require.NoError(t, c.leader().put(t.Context(), "k", "v"))
		for _, i := range []int{0, 3} {
			e, q := c.nodes[i].engine, &machine.Query{Kind: machine.QueryKey, Name: "k"}
			old := Staleness{MaxAge: AnyAge}
			_, err := e.Client().QueryStale(t.Context(), q, old)
			require.NoError(t, err)
			require.NoError(t, e.Close())
			_, err = e.Client().QueryStale(t.Context(), q, old)
			require.ErrorIs(t, err, ErrClosed)
		}
	})
}

func TestAReadThatMayBeOldEndsWithItsEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.stop()
		require.NoError(t, c.leader().put(t.Context(), "k", "v"))
		ctx, cancel := within(5 * time.Minute)
		defer cancel()
		n := c.nodes[3]
		c.net.Isolate(n.addr)
		ended, cl := make(chan error, 1), n.engine.Client()
		go func() {
			_, err := cl.QueryStale(ctx, &machine.Query{Kind: machine.QueryKey, Name: "k"}, Staleness{MaxAge: AnyAge})
			ended <- err
		}()
		time.Sleep(time.Minute)
		require.Empty(t, ended)
		closed := time.Now()
		n.stop()
		require.ErrorIs(t, <-ended, ErrClosed)
		require.Less(t, time.Since(closed), time.Minute)
	})
}

// The order may have been obeyed, although nobody hears the question what became of it.
func TestTheOutcomeOfAnOrderStaysUnknownAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		n := c.others(c.leader())[0]
		c.net.Isolate(n.addr) // its connections do not know it yet
		ctx, cancel := within(time.Second)
		defer cancel()
		err := n.engine.Promote(ctx, n.cfg.Name)
		require.ErrorIs(t, err, ErrUnknown)
		n.stop()
		_, err = Retry[any](t.Context(), err)
		require.ErrorIs(t, err, ErrUnknown)
		require.ErrorIs(t, err, ErrClosed)
	})
}

// The next process would find this one removing and making files of the log that it has just made.
func TestTheDirectoryIsLockedWhileAReplicaIsBeingMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		making, goOn := make(chan struct{}), make(chan struct{})
		var once sync.Once
		c := newCluster(t, 4, func(i int, cfg *Config) {
			if cfg.Expect = 3; i < 3 {
				return
			}
			cfg.Expect = 0
			cfg.FS.(*vfs.Mem).Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpMkdir && strings.HasSuffix(op.Name, "raft") {
					once.Do(func() { close(making); <-goOn })
				}
				return nil
			})
		})
		defer c.stop()
		n := c.nodes[3]
		require.NoError(t, c.leader().put(t.Context(), "k", "v"))
		time.Sleep(time.Second) // it knows the cluster
		id := n.founder().identity().RaftID
		go func() { _ = n.engine.enterAs(id) }() // as for an invitation, on a goroutine of the Transport
		<-making
		closed := make(chan error, 1)
		go func() { closed <- n.engine.Close() }()
		synctest.Wait()
		require.Empty(t, closed, "the directory is free, and a log is being made in it")
		close(goOn)
		require.NoError(t, <-closed)
	})
}
