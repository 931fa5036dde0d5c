package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// answeredLate returns a node with a session, and a ctx that ends before its next command is answered.
func answeredLate(t *testing.T) (*node.Node, context.Context) {
	c := nodetest.New(t, 3)
	lead := c.Index(c.WaitLeader(t.Context()))
	at := (lead + 1) % 3
	_, err := c.Node(at).KV("").Put(t.Context(), "first", nil)
	require.NoError(t, err)
	c.SetLink(lead, at, memnet.Rule{Delay: 100 * time.Millisecond})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	t.Cleanup(cancel)
	return c.Node(at), ctx
}

// The first Submit sends the queue's settings. That those were applied says nothing of the transaction.
func TestATransactionThatWasNeverSentIsNotCommittedByItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := answeredLate(t)
		q, err := workqueue.Open[string](n, "mails", workqueue.Config{Concurrency: 2})
		require.NoError(t, err)
		_, err = n.KV("").Txn(ctx, func(tx *kv.Tx) error {
			tx.Put("order", []byte("paid"))
			_, err := q.Submit(ctx, "receipt", workqueue.InTx(tx))
			return err
		})
		if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
			err = u.Retry(t.Context())
		}
		_, missing := n.KV("").Get(t.Context(), "order")
		require.ErrorIs(t, missing, kv.ErrNotFound)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
	})
}

func TestAScheduleRunsOnceTheRetryOfItsRegistrationHasSucceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := answeredLate(t)
		q, err := workqueue.Open[string](n, "mails", workqueue.Config{})
		require.NoError(t, err)
		err = q.Cron(ctx, "digest", workqueue.Every(time.Second), time.Time.String, workqueue.RunOnce)
		var u *consensus.UnknownError
		require.ErrorAs(t, err, &u)
		require.NoError(t, u.Retry(t.Context()))
		time.Sleep(5 * time.Second)
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Positive(t, s.Ready)
	})
}

// briefly returns another ctx like that of answeredLate.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func unanswered(t *testing.T, err error) (u *consensus.UnknownError) {
	t.Helper()
	require.ErrorAs(t, err, &u)
	return u
}

func TestNobodyPassesAnEmptyBucketByARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := answeredLate(t)
		l := n.Limiter("mails", limit.Limit{Rate: 1, Per: time.Hour})
		require.NoError(t, unanswered(t, l.Wait(ctx, "", 1)).Retry(t.Context()))
		err := unanswered(t, l.Wait(briefly(t), "", 1)).Retry(briefly(t))
		require.ErrorIs(t, unanswered(t, err).Retry(t.Context()), limit.ErrLimited)
	})
}

func TestAFunctionThatHasFailedDoesNotSucceedByARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		at := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		failed := errors.New("not paid")
		err := c.Node(at).Mutex("order").Do(ctx, func(context.Context, *lock.Hold) error {
			c.Isolate(at)
			cancel()
			return failed
		})
		c.Heal()
		require.ErrorIs(t, unanswered(t, err).Retry(t.Context()), failed)
	})
}

func TestTheRetryOfAPurgeDoesTheRest(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := answeredLate(t)
		q, err := workqueue.Open[int](n, "mails", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.SubmitAll(t.Context(), slices.All(make([][]workqueue.TaskOption, 10_010)))
		require.NoError(t, err)
		_, err = q.Purge(briefly(t), workqueue.Filter{States: []string{"ready"}, Limit: 10_005})
		u := unanswered(t, err)
		for range 2 {
			purged, err := consensus.Retry[int](t.Context(), u)
			require.NoError(t, err)
			require.Equal(t, 10_005, purged)
		}
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 5, s.Ready)
	})
}

// impatient ends a test in which a call goes round and round: fake time would stand for ever.
type impatient struct {
	context.Context
	t     *testing.T
	asked int
}

func (c *impatient) Err() error {
	c.asked++
	require.Less(c.t, c.asked, 1000, "the call does not end")
	return c.Context.Err()
}

func TestARestoreEndsWithTheHoldThatItRunsUnder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := answeredLate(t)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
		ctx, cancel := context.WithTimeoutCause(t.Context(), 50*time.Millisecond, consensus.ErrSessionExpired)
		defer cancel()
		require.ErrorIs(t, n.Admin().Restore(&impatient{Context: ctx, t: t}, &backup), consensus.ErrNoQuorum)
	})
}

func TestASecretMayBeWipedOnceResumeHasReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s, err := c.Node(0).Session(t.Context(), 5*time.Second)
		require.NoError(t, err)
		secret := s.Secret()
		_, err = c.Node(1).Resume(briefly(t), s.ID(), secret)
		clear(secret)
		time.Sleep(time.Second)
		require.NoError(t, unanswered(t, err).Retry(t.Context()))
	})
}

func TestAScheduleKeepsTheOptionsThatItWasGiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "mails", workqueue.Config{})
		require.NoError(t, err)
		labels := map[string]string{"node": n.Name()}
		opts := []workqueue.TaskOption{workqueue.OrderKey("digest"), workqueue.Affinity(labels, true)}
		require.NoError(t, q.Cron(t.Context(), "digest", workqueue.Every(time.Second), time.Time.String, workqueue.RunOnce, opts...))
		labels["node"], opts[0] = "other", workqueue.OrderKey("other")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		r, err := q.Reserve(ctx, time.Second)
		require.NoError(t, err)
		require.NoError(t, r.Ack(ctx))
		require.Equal(t, "digest", r.OrderKey)
	})
}

func TestWhoWaitsBehindTheSettingsOfAnotherHearsThatNothingHappened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := answeredLate(t)
		q, err := workqueue.Open[string](n, "mails", workqueue.Config{Concurrency: 2})
		require.NoError(t, err)
		cron := func(ctx context.Context, name string) error {
			return q.Cron(ctx, name, workqueue.Every(time.Hour), time.Time.String, workqueue.RunOnce)
		}
		first := make(chan error, 1)
		go func() { first <- cron(t.Context(), "first") }()
		synctest.Wait()
		require.ErrorIs(t, cron(ctx, "second"), consensus.ErrNoQuorum)
		require.NoError(t, <-first)
	})
}

func TestARedriveThatWasRefusedStaysRefusedForEveryRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := answeredLate(t)
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitQueueDeadTasks, 10)) // or the dead task would refuse the filler
		q, err := workqueue.Open[int](n, "full", workqueue.Config{MaxReady: 1})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), 1)
		require.NoError(t, err)
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Nack(t.Context(), workqueue.Dead(errors.New("torn"))))
		filler, err := q.Submit(t.Context(), 2, workqueue.Delay(time.Hour))
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, unknown := q.Redrive(ctx, workqueue.Filter{})
		require.ErrorIs(t, unknown, consensus.ErrUnknown)
		_, err = consensus.Retry[int](t.Context(), unknown)
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.NoError(t, q.Cancel(t.Context(), filler, "to make room"))
		_, err = consensus.Retry[int](t.Context(), unknown)
		require.ErrorIs(t, err, workqueue.ErrFull)
	})
}
