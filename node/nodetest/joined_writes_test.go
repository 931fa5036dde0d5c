package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// commandCounter returns a function that tells how many commands the session of n has sent since its last call.
func commandCounter(t *testing.T, n *node.Node) func() int {
	t.Helper()
	other, err := n.Session(t.Context(), time.Minute)
	require.NoError(t, err)
	s, err := (*lease.Session)(other).Keeper().Default(t.Context())
	require.NoError(t, err)

	last := s.Sequence()
	return func() int {
		before := last
		last = s.Sequence()
		return int(last - before - 1)
	}
}

func sideBySide(callers int, call func(i int)) {
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() { call(i) })
	}
	wg.Wait()
}

func TestJoinedWritesStaySeparateCalls(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const callers, rounds = 120, 5
		type callerKey struct{}
		var traced [callers]atomic.Int32
		c := nodetest.New(t, 4, nodetest.Configure(clients), withHooks(observe.Hooks{Call: func(ctx context.Context, call observe.Call) func(error) {
			if i, ok := ctx.Value(callerKey{}).(int); ok && call.Op == "txn" {
				traced[i].Add(1)
			}
			return nil
		}}))

		for at := range 4 { // the leader, the followers and a node without a replica
			keys := c.Node(at).KV(fmt.Sprint(at, "/"))
			commands := commandCounter(t, c.Node(at))
			before, err := keys.Put(t.Context(), "taken", nil)
			require.NoError(t, err)

			var changed sync.Map // the key of each revision
			sideBySide(callers, func(i int) {
				ctx, key := context.WithValue(t.Context(), callerKey{}, i), fmt.Sprint(i)
				note := func(rev kv.Rev, err error) kv.Rev {
					assert.NoError(t, err)
					changed.Store(rev, key)
					return rev
				}

				rev := note(keys.Put(ctx, key, nil, kv.TTL(time.Hour), kv.OnceKey(fmt.Sprint(at, "-", i))))
				assert.Equal(t, rev, note(keys.Put(ctx, key, nil, kv.TTL(time.Hour), kv.OnceKey(fmt.Sprint(at, "-", i)))))
				if i%2 == 0 {
					assert.ErrorIs(t, errorOf(keys.Put(ctx, "taken", nil, kv.IfAbsent())), kv.ErrConflict)
				} else {
					none, err := keys.Delete(ctx, "missing")
					assert.NoError(t, err)
					assert.Zero(t, none)
				}
				rev = note(keys.Put(ctx, key, nil, kv.IfRev(rev)))
				note(keys.Delete(ctx, key, kv.IfRev(rev)))
			})
			require.Less(t, commands(), callers*rounds*4/5)

			seen := 0
			for change, err := range keys.Watch(t.Context(), "", kv.From(before)) {
				require.NoError(t, err)
				if change.Kind == kv.Synced {
					continue
				}
				key, _ := changed.Load(change.Rev)
				require.Equal(t, key, change.Entry.Key)
				require.True(t, change.Last, "each is a transaction")
				if seen++; seen == 3*callers {
					break
				}
			}
			for i := range traced {
				require.EqualValues(t, rounds, traced[i].Swap(0), "the hook gets each call with its own context")
			}
		}
	})
}

// appenders append unique values from many goroutines, of which some give up all the time.
type appenders struct {
	t    *testing.T
	stop atomic.Bool
	wg   sync.WaitGroup

	calls    atomic.Int64
	outcomes sync.Map // the error of each value, after Retry
}

func startAppenders(t *testing.T, n *node.Node, callers int, shortest time.Duration) *appenders {
	a := &appenders{t: t}
	for i := range callers {
		a.wg.Go(func() {
			for round := 0; !a.stop.Load(); round++ {
				patience := time.Minute
				if i%4 == 0 {
					patience = shortest * time.Duration(1+round%4)
				}
				if errors.Is(a.append(n, fmt.Sprint(n.Name(), " ", i, " ", round), patience, round%2 == 0), consensus.ErrClosed) {
					return
				}
			}
		})
	}
	return a
}

func (a *appenders) append(n *node.Node, text string, patience time.Duration, retry bool) error {
	ctx, cancel := context.WithTimeout(a.t.Context(), patience)
	defer cancel()
	value := []byte(text)
	_, err := n.KV("").Append(ctx, "log/", value)
	clear(value)

	if retry && errors.Is(err, consensus.ErrUnknown) {
		_, err = consensus.Retry[kv.Entry](a.t.Context(), err)
	}
	a.calls.Add(1)
	a.outcomes.Store(text, err)
	return err
}

// verify stops the callers, and checks that each value is stored as often as its outcome says.
func (a *appenders) verify(reader *node.Node) {
	a.t.Helper()
	a.stop.Store(true)
	a.wg.Wait()

	stored := map[string]int{}
	for e, err := range reader.KV("").Scan(a.t.Context(), "log/") {
		require.NoError(a.t, err)
		stored[string(e.Value)]++
	}
	for text, outcome := range a.outcomes.Range {
		err, _ := outcome.(error)
		switch times := stored[text.(string)]; {
		case err == nil:
			require.Equal(a.t, 1, times, text)
		case errors.Is(err, consensus.ErrUnknown):
			require.LessOrEqual(a.t, times, 1, text)
		default:
			require.True(a.t, errors.Is(err, consensus.ErrNoQuorum) || errors.Is(err, consensus.ErrClosed), "%v: %v", text, err)
			require.Zero(a.t, times, "%v: %v", text, err)
		}
	}
}

func TestJoinedWritesHappenAsTheirOutcomesSay(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const delay = 10 * time.Millisecond
	for name, fault := range map[string]func(*testing.T, *webCluster){
		"no fault":       func(*testing.T, *webCluster) {},
		"crashed leader": func(_ *testing.T, c *webCluster) { c.Crash(c.leader) },
		"stall":          func(_ *testing.T, c *webCluster) { c.stall(300 * time.Millisecond) },
		"leave":          func(t *testing.T, c *webCluster) { require.NoError(t, c.client.Leave(t.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newWebCluster(t, memnet.Rule{Delay: delay, Jitter: delay / 10})
				commands := commandCounter(t, c.client)
				light, follower := startAppenders(t, c.client, 200, 3*delay/2), startAppenders(t, c.follower, 40, 3*delay/2)
				time.Sleep(30 * delay)
				require.Less(t, commands(), int(light.calls.Load())*4/5, "joining pays although callers give up")

				fault(t, c)
				require.NoError(t, putBytes(c.follower, 0)(t.Context(), 0))
				time.Sleep(20 * delay)
				light.stop.Store(true)
				follower.verify(c.follower)
				light.verify(c.follower)
			})
		})
	}
}
