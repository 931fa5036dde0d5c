package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

const farDelay = 200 * time.Millisecond

// successorSubmit submits the successor of a task, so that it leaves its node about one round trip after the call.
type successorSubmit func(context.Context, *kv.KV, *workqueue.Queue[string])

// deleteBesideASubmit deletes a key whose handler, on a distant node, sends a submit just before it hears of that.
// meanwhile runs while that submit is on its way.
func deleteBesideASubmit(t *testing.T, submitNext successorSubmit, meanwhile func(c *nodetest.Cluster, worker int)) {
	t.Helper()
	c := nodetest.New(t, 3)
	leader := c.Index(c.WaitLeader(t.Context()))
	far := (leader + 1) % 3

	var q *workqueue.Queue[string]
	begin := make(chan struct{})
	q = handle(t, c.Node(far), workqueue.Config{}, workqueue.Workers{N: 1}, func(ctx context.Context, task *workqueue.Task[string]) error {
		if task.Payload != "next" {
			<-begin
			submitNext(ctx, c.Node(far).KV(""), q)
		}
		<-ctx.Done()
		return ctx.Err()
	})
	submit(t, q, 1, workqueue.FairKey("tenant"))
	submit(t, q, 1, workqueue.FairKey("other"), workqueue.Delay(time.Hour))
	near, err := workqueue.Open[string](c.Node(leader), "jobs", workqueue.Config{})
	require.NoError(t, err)
	time.Sleep(time.Second)
	c.SetLink(far, leader, memnet.Rule{Delay: farDelay})
	c.SetLink(leader, far, memnet.Rule{Delay: farDelay})
	time.Sleep(5 * time.Second)

	close(begin)
	time.Sleep(farDelay + 50*time.Millisecond)
	var beside sync.WaitGroup
	beside.Go(func() {
		time.Sleep(farDelay + 20*time.Millisecond)
		meanwhile(c, far)
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, near.DeleteKey(ctx, "tenant"))
	beside.Wait()

	time.Sleep(time.Minute)
	require.Zero(t, statsOfKey(t, near, "tenant"))
}

func TestDeleteKeyRemovesASuccessorThatItsHandlerHasAbandoned(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	key := workqueue.FairKey("tenant")
	submits := map[string]successorSubmit{
		"alone": func(ctx context.Context, _ *kv.KV, q *workqueue.Queue[string]) {
			time.Sleep(2 * farDelay)
			_, _ = q.Submit(ctx, "next", key)
		},
		// The first of the others occupy all senders. The rest share a command with the successor and get it refused,
		// so its parts are sent again after the handler has left.
		"shared": func(ctx context.Context, _ *kv.KV, q *workqueue.Queue[string]) {
			others := func() { _, _ = q.Submit(context.WithoutCancel(ctx), "next", workqueue.After("dffffff")) }
			for range 10 {
				go others()
				time.Sleep(time.Microsecond)
			}
			_, _ = q.Submit(ctx, "next", key)
		},
		"transaction": func(ctx context.Context, store *kv.KV, q *workqueue.Queue[string]) {
			time.Sleep(2 * farDelay)
			_, _ = store.Txn(ctx, func(tx *kv.Tx) error { return errorOf(q.Submit(ctx, "next", key, workqueue.InTx(tx))) })
		},
	}
	faults := map[string]func(*nodetest.Cluster, int){
		"slow":    func(*nodetest.Cluster, int) {},
		"cut off": func(c *nodetest.Cluster, worker int) { c.Isolate(worker); time.Sleep(4 * time.Second); c.Heal() },
	}
	for how, submitNext := range submits {
		for fault, meanwhile := range faults {
			t.Run(how+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { deleteBesideASubmit(t, submitNext, meanwhile) })
			})
		}
	}
}

func TestAbandonedTransactionOverTwoQueuesHoldsUpNeither(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		far := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
		key, done := workqueue.FairKey("tenant"), func(context.Context, *workqueue.Task[string]) error { return nil }
		var queues []*workqueue.Queue[string]
		for _, name := range []string{"mail", "audit"} {
			q, err := workqueue.Open[string](far, name, workqueue.Config{})
			require.NoError(t, err)
			go func() { _ = q.Handle(t.Context(), done, workqueue.Workers{}) }()
			queues = append(queues, q)
		}
		_, err := far.KV("").Put(t.Context(), "opens the session", nil)
		require.NoError(t, err)
		time.Sleep(time.Second)
		c.SetLinks(memnet.Rule{Delay: 40 * time.Millisecond})
		time.Sleep(5 * time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err = far.KV("").Txn(ctx, func(tx *kv.Tx) error {
			for _, q := range queues {
				if _, err := q.Submit(ctx, "abandoned", key, workqueue.InTx(tx)); err != nil {
					return err
				}
			}
			return nil
		})
		require.ErrorIs(t, err, consensus.ErrUnknown)

		for _, q := range queues {
			id, err := q.Submit(t.Context(), "next", key)
			require.NoError(t, err)
			_, err = q.Wait(limited(t), id)
			require.NoError(t, err)
		}
	})
}
