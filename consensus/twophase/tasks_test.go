package twophase_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/workqueue"
)

// transferWithTask makes a transfer that also submits a task.
func (p *process) transferWithTask(t *testing.T, q *workqueue.Queue[string], opts ...workqueue.TaskOption) (id workqueue.TaskID, err error) {
	err = p.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		tx.KV(func(keys *kv.Tx) error {
			_, err := q.Submit(ctx, "receipt", append(opts, workqueue.InTx(keys, &id))...)
			return err
		})
		return p.prepareBoth(ctx, tx)
	})
	return id, err
}

// receipts returns a queue whose handler sends the number of prepared branches that it sees.
func (r *rig) receipts() (*workqueue.Queue[string], chan int) {
	q, err := workqueue.Open[string](r.Node(0), "receipts", workqueue.Config{})
	require.NoError(r.t, err)
	seen := make(chan int, 10)
	go func() {
		_ = q.Handle(r.t.Context(), func(context.Context, *workqueue.Task[string]) error {
			seen <- r.prepared()
			return nil
		}, workqueue.Workers{N: 1})
	}()
	time.Sleep(time.Second)
	return q, seen
}

func TestATaskStartsOnlyWhenEveryBranchHasCommitted(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		q, seen := r.receipts()
		r.procs[0].on(func(context.Context, string) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		_, err := q.Submit(t.Context(), "to be replaced", workqueue.Debounce("d", time.Hour))
		require.NoError(t, err)
		for _, opt := range []workqueue.TaskOption{workqueue.Delay(0), workqueue.Delay(time.Millisecond), workqueue.OrderKey("k"), workqueue.Debounce("d", 0)} {
			_, err := r.procs[0].transferWithTask(t, q, opt)
			require.NoError(t, err)
			within(t, time.Second, "the task runs", func() bool { return len(seen) == 1 })
			require.Zero(t, <-seen)
		}
	})
}

func TestTheTaskOfAPendingCommitWaitsThroughARestore(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		q, seen := r.receipts()
		p := r.procs[0]
		p.on(failAt("before commit b"))
		id, err := p.transferWithTask(t, q)
		require.ErrorIs(t, err, twophase.ErrPending)
		var backup bytes.Buffer
		require.NoError(t, r.Node(0).Admin().Snapshot(t.Context(), &backup))
		require.NoError(t, r.Node(0).Admin().Restore(t.Context(), &backup))
		p.recover(t)
		time.Sleep(3 * sessionTTL)
		info, err := q.Info(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, workqueue.WaitCommit, info.Waiting.Reason)
		require.Empty(t, seen)

		require.NoError(t, r.b.Commit(t.Context(), r.status(0).Report.InDoubt[0].ID))
		within(t, 5*time.Second, "the task runs", func() bool { return len(seen) == 1 })
	})
}

func TestRetryReportsAConflictOnlyForARepeat(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, r *rig) {
		leader, victim, _ := r.roles()
		p := r.procs[victim]
		var err error
		p.Coordinator, err = twophase.Open(r.Node(victim), "pay", map[string]twophase.Participant{"a": r.a, "b": r.b}, twophase.Config{Timeout: time.Minute})
		require.NoError(t, err)
		for _, changed := range []string{"prices", "request"} {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			err := p.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(keys *kv.Tx) error {
					_, _ = keys.Get("prices")
					keys.Put("request", nil, kv.IfAbsent())
					if ctx.Err() == nil {
						r.Isolate(victim)
					}
					return nil
				})
				return p.prepareBoth(ctx, tx)
			})
			cancel()
			u, ok := errors.AsType[*consensus.UnknownError](err)
			require.True(t, ok, err)
			_, err = r.Node(leader).KV("").Put(t.Context(), changed, nil)
			require.NoError(t, err)
			r.Heal()
			err = u.Retry(t.Context())
			require.ErrorIs(t, err, twophase.ErrAborted)
			require.Equal(t, changed == "request", errors.Is(err, kv.ErrConflict), err)
			require.Zero(t, r.moved())
		}
	})
}
