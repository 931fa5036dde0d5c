package nodetest_test

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// holdLog checks each hold of one lock against the one before.
type holdLog struct {
	t *testing.T

	mu                 sync.Mutex
	last               *lock.Hold
	node               *node.Node
	guarded            bool
	next               map[lock.Token]string // the node that was seen first in the queue for a token
	retakes, handovers int
	ordered            int
}

func (l *holdLog) enter(n *node.Node, h *lock.Hold, guarded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last != nil {
		assert.False(l.t, l.last.Valid(), "two holders")
		if h.Token() == l.last.Token() {
			l.retakes++
			assert.True(l.t, n == l.node && !l.guarded, "token %d is used again", h.Token())
		} else {
			l.handovers++
			assert.Greater(l.t, h.Token(), l.last.Token())
		}
	}
	l.last, l.node, l.guarded = h, n, guarded
}

// checkOrder requires that no waiter that an earlier holder saw first in the queue is still waiting.
func (l *holdLog) checkOrder(info lock.Info) {
	if len(info.Holders) == 0 || len(info.Waiters) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	token, first := info.Holders[0].Token, info.Waiters[0].Session.String()+info.Waiters[0].Since.String()
	if due, ok := l.next[token]; ok {
		l.ordered++
		assert.NotEqual(l.t, due, first, "a waiter was overtaken")
	}
	l.next[token+1] = first
}

func TestRetainedLocksStayExclusiveFencedAndOrderedUnderChaos(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	nodetest.Explore(t, testsize.Pick(1, 40), func(t *testing.T, seed uint64) {
		log := holdLog{t: t, next: map[lock.Token]string{}}
		c := nodetest.New(t, 3, nodetest.Seed(seed), nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = 3 * time.Second }))
		c.Chaos(nodetest.Schedule{Seed: seed, Kinds: nodetest.AllFaultKinds()}, func(ctx context.Context, i int, n *node.Node) {
			m, rnd := n.Mutex("m"), rand.New(rand.NewPCG(seed, uint64(i)))
			for ctx.Err() == nil {
				// Faults make calls fail. Only what succeeds is checked.
				err := m.Do(ctx, func(ctx context.Context, h *lock.Hold) error {
					guarded := rnd.IntN(10) == 0
					if log.enter(n, h, guarded); guarded {
						_, _ = n.KV("").Put(ctx, "k", nil, kv.Guard(h))
					}
					if time.Sleep(100 * time.Millisecond); rnd.IntN(2) == 0 {
						info, _ := m.Info(ctx)
						log.checkOrder(info)
					}
					return nil
				}, lock.Retain(time.Minute))
				if err != nil || rnd.IntN(8) == 0 {
					time.Sleep(time.Duration(rnd.IntN(8000)) * time.Millisecond)
				}
			}
		})
		t.Logf("%d retakes, %d handovers, %d with a known queue", log.retakes, log.handovers, log.ordered)
		require.Positive(t, min(log.retakes, log.handovers))
	})
}

func TestRetentionShowsInListingsAndMetrics(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := startAtLevels(t, []int{current, current, current})
		n := u.Node(0)
		useTwice := func() []lock.Owner {
			for range 2 {
				h, err := n.Mutex("m").TryLock(u.ctx(), lock.Retain(time.Minute))
				require.NoError(t, err)
				require.NoError(t, h.Unlock(u.ctx()))
			}
			time.Sleep(time.Second)
			info, err := n.Mutex("m").Info(u.ctx())
			require.NoError(t, err)
			return info.Holders
		}
		holders := useTwice()
		require.Len(t, holders, 1)
		require.True(t, holders[0].Retained)
		require.EqualValues(t, 1, metricOf(t, n, `lock_retaken_total{kind="mutex",class="m"}`))
		require.Zero(t, metricOf(t, n, `lock_oldest_hold_seconds{kind="mutex",class="m"}`))
		require.Zero(t, metricOf(t, n, `lock_pending_releases{kind="mutex",class="m"}`))

		h, err := n.Mutex("m").Lock(u.ctx(), lock.AsyncUnlock())
		require.NoError(t, err)
		time.Sleep(time.Second)
		u.Isolate(0)
		require.NoError(t, h.Unlock(u.ctx()))
		require.EqualValues(t, 1, metricOf(t, n, `lock_pending_releases{kind="mutex",class="m"}`))
	})
}

func TestOnlyABackgroundReleaseThatWasSentIsLoggedAsUnconfirmed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const warning = "a background release is not confirmed"
		var log logtest.Buffer
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.SessionTTL, cfg.Logger = 3*time.Second, slog.New(slog.NewTextHandler(&log, nil))
		}))
		ctx, n := t.Context(), c.Node(0)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		h, err := n.Mutex("idle").Lock(ctx, lock.Retain(time.Minute))
		require.NoError(t, err)
		require.NoError(t, h.Unlock(ctx))
		require.NoError(t, n.Admin().Restore(ctx, &backup))
		time.Sleep(5 * time.Second)
		require.NotContains(t, log.String(), warning)

		h, err = n.Mutex("cut off").Lock(ctx, lock.AsyncUnlock())
		require.NoError(t, err)
		c.Isolate(0)
		require.NoError(t, h.Unlock(ctx))
		time.Sleep(5 * time.Second)
		require.Contains(t, log.String(), warning)
	})
}
