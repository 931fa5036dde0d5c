package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// cut is a fault between one node and the leader only.
type cut struct {
	name           string
	voter, out, in bool // the node votes; what it sends, and what it is sent, is lost
}

var cuts = []cut{
	{"a node without a vote, both ways", false, true, true},
	{"a node without a vote, to the leader", false, true, false},
	{"a node without a vote, from the leader", false, false, true},
	{"a voter, both ways", true, true, true},
	{"a voter, to the leader", true, true, false},
	{"a voter, from the leader", true, false, true},
}

// LS-06: a node is not tied to the one link between it and the leader. Locks, keys,
// watches, tasks and keepalives go on by way of another voter.
func TestANodeCutOffFromTheLeaderOnlyGoesOnWorking(t *testing.T) {
	testsize.Large(t)
	for _, f := range cuts {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { f.run(t) })
		})
	}
}

func (f cut) run(t *testing.T) {
	c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.SessionTTL, cfg.NonVoter, cfg.Expect = 3*time.Second, i == 3, 3
	}))
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	lead := index(c, 3, c.WaitLeader(ctx))
	cutOff, other := 3, (lead+1)%3
	if f.voter {
		cutOff, other = (lead+1)%3, 3
	}
	x, y := c.Node(cutOff), c.Node(other)
	held, err := x.Mutex("held").Lock(ctx)
	require.NoError(t, err)
	wanted, err := y.Mutex("wanted").Lock(ctx)
	require.NoError(t, err)
	ran, results := work(t, ctx, x)
	next := watch(t, ctx, x)
	waited := make(chan *lock.Hold, 1)
	go func() {
		h, err := x.Mutex("wanted").Lock(ctx)
		if err != nil {
			t.Error(err)
		}
		waited <- h
	}()
	time.Sleep(time.Second)

	if f.out {
		c.OneWay(cutOff, lead)
	}
	if f.in {
		c.OneWay(lead, cutOff)
	}
	for round := range 10 {
		during(t, ctx, x, y, round, next)
		id, err := results.Submit(ctx, fmt.Sprint("task ", round))
		require.NoError(t, err)
		r, err := results.Wait(ctx, id)
		require.NoError(t, err)
		require.Equal(t, x.Name(), r.Node, "who is cut off is the only worker")
		time.Sleep(3 * time.Second)
	}
	require.NoError(t, wanted.Unlock(ctx))
	h := <-waited
	require.Equal(t, wanted.Token()+1, h.Token(), "a grant is told by way of another voter")
	require.True(t, held.Valid(), "no session was lost")
	require.NoError(t, held.Verify(ctx))
	require.Equal(t, c.Node(lead).Name(), c.WaitLeader(ctx), "the leader was never in doubt")
	require.Equal(t, 10, ran())

	c.Heal()
	time.Sleep(15 * time.Second) // QUIC finds out, and the node asks the leader again
	for i := range 3 {
		if i != lead && i != cutOff {
			c.OneWay(cutOff, i)
		}
	}
	began := time.Now()
	require.NoError(t, h.Unlock(ctx))
	require.Less(t, time.Since(began), 50*time.Millisecond, "the direct way was taken again before this")
	require.NoError(t, held.Verify(ctx))
}

// during is what a node does every day.
func during(t *testing.T, ctx context.Context, x, y *node.Node, round int, next func() kv.Change) {
	want := fmt.Append(nil, round)
	_, err := x.KV("k/").Put(ctx, "mine", want)
	require.NoError(t, err)
	e, err := y.KV("k/").Get(ctx, "mine")
	require.NoError(t, err)
	require.Equal(t, want, e.Value)
	_, err = y.KV("k/").Put(ctx, "theirs", want)
	require.NoError(t, err)
	e, err = x.KV("k/").Get(ctx, "theirs")
	require.NoError(t, err)
	require.Equal(t, want, e.Value, "a read is linearizable whatever its way")
	require.Equal(t, want, next().Entry.Value, "each change once, in order")
	require.NoError(t, x.Mutex("m").Do(ctx, func(context.Context, *lock.Hold) error { return nil }))
	n, err := x.Counter("c").Add(ctx, 1)
	require.NoError(t, err)
	require.EqualValues(t, round+1, n)
}

// watch follows one key from x; next waits for its next change.
func watch(t *testing.T, ctx context.Context, x *node.Node) (next func() kv.Change) {
	changes := make(chan kv.Change, 64)
	synced := make(chan struct{})
	go func() {
		begin := sync.OnceFunc(func() { close(synced) })
		for ch, err := range x.KV("k/").Watch(ctx, "theirs") {
			switch {
			case err != nil && ctx.Err() == nil:
				t.Error(err)
			case ch.Kind == kv.Synced:
				begin()
			case ch.Kind == kv.Put:
				changes <- ch
			}
		}
	}()
	<-synced
	return func() kv.Change {
		select {
		case ch := <-changes:
			return ch
		case <-ctx.Done():
			t.Fatal("the watch is silent")
			return kv.Change{}
		}
	}
}

// work makes x a worker of a queue; ran counts what it has done.
func work(t *testing.T, ctx context.Context, x *node.Node) (ran func() int, q *workqueue.Queue[string]) {
	q, err := workqueue.Open[string](x, "q", workqueue.Config{})
	require.NoError(t, err)
	var mu sync.Mutex
	n := 0
	go func() {
		err := q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error {
			mu.Lock()
			defer mu.Unlock()
			n++
			return nil
		}, workqueue.Workers{N: 2})
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}()
	return func() int { mu.Lock(); defer mu.Unlock(); return n }, q
}
