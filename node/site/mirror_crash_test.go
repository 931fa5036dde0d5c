package site_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

// crasher runs a mirror one write at a time, and compares the copy with the source's history.
type crasher struct {
	t        *testing.T
	fra, nyc *sitetest.Site
	wrote    func() // called after each transaction in fra, before its caller continues

	states   []map[string]string // of the source, after each of its transactions
	recorded kv.Rev              // of the last state
	at       map[string]int      // for each key, the earliest state that the copy can still show
	unsynced int                 // crashes that left the copy not synced
}

func newCrasher(t *testing.T, f *sitetest.Federation) *crasher {
	c := &crasher{t: t, states: []map[string]string{{}}, at: map[string]int{}, wrote: func() {}}
	hooks := observe.Hooks{Call: func(ctx context.Context, call observe.Call) func(error) {
		return func(error) {
			if call.Op == "txn" && ctx.Value(c) != nil {
				c.wrote()
			}
		}
	}}
	c.fra = f.Add("fra", 1, 1, site.Export{}, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Hooks = []observe.Hooks{hooks} }))
	c.nyc = f.Add("nyc", 1, 1, exportSource)
	return c
}

// record reads the source's history since the last call.
func (c *crasher) record() {
	state := maps.Clone(c.states[len(c.states)-1])
	for change, err := range c.nyc.Node(0).KV("src/").Watch(c.t.Context(), "", kv.From(c.recorded)) {
		require.NoError(c.t, err)
		key := change.Entry.Key
		switch c.recorded = change.Rev; change.Kind {
		case kv.Synced:
			return
		case kv.Put:
			state[key] = shortened(change.Entry.Value)
			if _, known := c.at[key]; !known {
				c.at[key] = 0
			}
		default:
			delete(state, key)
		}
		if change.Last {
			c.states = append(c.states, maps.Clone(state))
		}
	}
}

// converge starts the mirror again and again, until the copy is the source's last state.
func (c *crasher) converge() {
	c.record()
	t, writes := c.t, 1
	var before map[string]string
	var was site.MirrorStatus
	for range 100 {
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), c, true))
		left := writes
		c.wrote = func() {
			if left--; left == 0 {
				cancel()
			}
		}
		require.NoError(t, c.fra.Sites(0).At("nyc").Mirror(ctx, "src/", "copy/"))
		cancel()
		c.fra.Crash(0)
		c.fra.Restart(0)

		keys, status := keysOf(t, c.fra.Node(0), "copy/"), must(c.fra.Sites(0).At("nyc").Mirrored(t.Context(), "copy/"))(t)
		require.GreaterOrEqual(t, status.Rev, was.Rev)
		c.check(keys, status.Synced)
		if status.Synced && maps.Equal(keys, c.states[len(c.states)-1]) {
			return
		}
		// A write that was only repeated is followed by one more.
		if writes = 1; maps.Equal(keys, before) && status == was {
			writes = 2
		}
		before, was = keys, status
	}
	t.Fatal("the mirror does not converge")
}

func (c *crasher) check(keys map[string]string, synced bool) {
	for key, at := range c.at {
		ahead := slices.IndexFunc(c.states[at:], func(state map[string]string) bool { return state[key] == keys[key] })
		require.GreaterOrEqual(c.t, ahead, 0, "%s went back to %q", key, keys[key])
		c.at[key] += ahead
	}
	if !synced {
		c.unsynced++
		return
	}
	require.True(c.t, slices.ContainsFunc(c.states, func(state map[string]string) bool { return maps.Equal(state, keys) }), "a synced copy is a state of the source")
}

func TestAMirrorThatCrashesAfterEveryWriteConvergesAndNeverGoesBack(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		c, ctx := newCrasher(t, f), t.Context()
		source := c.nyc.Node(0).KV("src/")
		putAll(t, source, "a", 100, "1")
		putAll(t, source, "b", 100, "1")
		c.converge()
		require.Positive(t, c.unsynced, "the first copy takes several transactions")

		c.unsynced = 0
		putAll(t, source, "a", 70, "2")
		putAll(t, source, "a", 70, "3")
		must(source.Delete(ctx, "a0"))(t)
		putAll(t, source, "a", kv.MaxOps, "4")
		putAll(t, source, "a", kv.MaxOps, "5")
		putAll(t, source, "large", 1, strings.Repeat("6", kv.MaxValue))
		putAll(t, source, "large", 1, "7")
		c.converge()
		require.Zero(t, c.unsynced, "every transaction was copied whole")

		s := must(c.nyc.Node(0).Session(ctx, time.Minute))(t)
		putAll(t, source, "a", 100, "8", kv.Ephemeral(s))
		putAll(t, source, "b", 100, "8", kv.Ephemeral(s))
		require.NoError(t, s.Close(ctx))
		time.Sleep(time.Second)
		putAll(t, source, "a", 1, "9")
		c.converge()
		require.Zero(t, c.unsynced, "each key of the session was deleted by a transaction of its own")

		putAll(t, source, "a", 100, "10")
		must(source.Delete(ctx, "large0"))(t)
		putAll(t, source, "b", 100, "11")
		c.record()
		require.NoError(t, source.Compact(ctx, c.recorded))
		untouched := must(c.fra.Node(0).KV("copy/").Get(ctx, "a127"))(t)
		c.converge()
		require.Positive(t, c.unsynced, "it was repaired")
		require.Equal(t, untouched, must(c.fra.Node(0).KV("copy/").Get(ctx, "a127"))(t))
	})
}
