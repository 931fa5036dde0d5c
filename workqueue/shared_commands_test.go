package workqueue

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// sharing is a node whose ledger records its batches of submits.
type sharing struct {
	queuehost.Ledger
	t    *testing.T
	node *node

	loseAnswers bool // of batches; like the cluster, it then gives each answer only once

	mu      sync.Mutex // guards batches
	batches []sentBatch
}

type sentBatch struct {
	parts, bytes int
	headroom     command.Headroom
}

func (s *sharing) DoOnce(ctx context.Context, once command.OnceKey, op command.Op, body command.Message) (command.Result, error) {
	res, err := s.Ledger.DoOnce(ctx, once, op, body)
	batch, ok := body.(*command.Batch)
	if !ok {
		return res, err
	}
	s.mu.Lock()
	s.batches = append(s.batches, sentBatch{len(batch.Parts), len(command.Encode(batch)), callctx.Headroom(ctx)})
	s.mu.Unlock()
	if !s.loseAnswers {
		return res, err
	}
	<-ctx.Done()
	return command.Result{}, outcome.Unanswered(context.Cause(ctx), func(context.Context) (first command.Result, _ error) {
		first, res = res, command.Result{Code: command.Stale}
		return first, nil
	})
}

func withSharing(t *testing.T, test func(*testing.T, *sharing)) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		s := &sharing{Ledger: nodes[0].ledger(), t: t, node: nodes[0]}
		s.node.env.Ledger = s
		s.open("first", Config{})
		_, err := s.open("second", Config{}).Submit(t.Context(), nil)
		require.NoError(t, err)
		test(t, s)
	})
}

func (s *sharing) open(name string, cfg Config) *Queue[[]byte] {
	q, err := Open[[]byte](s.node, name, cfg)
	require.NoError(s.t, err)
	return q
}

// sharedSubmit is a call and its outcome.
type sharedSubmit struct {
	queue    string
	size     int
	opts     []TaskOption
	timeout  time.Duration
	headroom command.Headroom

	id  TaskID
	err error
}

// together makes calls in order while all senders are busy, so that they are sent after one commit
// and answered after two.
func (s *sharing) together(calls ...*sharedSubmit) {
	var wg sync.WaitGroup
	for _, c := range append([]*sharedSubmit{{queue: "first"}, {queue: "first"}, {queue: "second"}, {queue: "second"}}, calls...) {
		q := s.open(c.queue, Config{})
		wg.Go(func() {
			ctx, cancel := context.WithCancel(callctx.WithHeadroom(s.t.Context(), c.headroom))
			defer cancel()
			if c.timeout > 0 {
				time.AfterFunc(c.timeout, cancel)
			}
			c.id, c.err = q.Submit(ctx, make([]byte, c.size), c.opts...)
		})
		synctest.Wait()
	}
	wg.Wait()
}

func (s *sharing) requireReady(queue string, want int) {
	s.t.Helper()
	stats, err := s.open(queue, Config{}).Stats(s.t.Context())
	require.NoError(s.t, err)
	require.EqualValues(s.t, want, stats.Ready, queue)
}

func TestOneQueuesRefusalLeavesTheOthersOfItsCommandAlone(t *testing.T) {
	withSharing(t, func(t *testing.T, s *sharing) {
		ctx := t.Context()
		s.open("small", Config{MaxReady: 2})
		unique := []TaskOption{Unique("u", 0)}
		s.together(&sharedSubmit{queue: "small"}, &sharedSubmit{queue: "paused"}, &sharedSubmit{queue: "deleted"}, &sharedSubmit{queue: "unique", opts: unique})
		require.NoError(t, s.open("paused", Config{}).Pause(ctx))
		res, err := s.Do(ctx, command.OpDeleteQueue, &command.DeleteQueue{Queue: "deleted", Force: true})
		require.NoError(t, err)
		require.Equal(t, command.OK, res.Code)

		s.batches = nil
		calls := []*sharedSubmit{
			{queue: "a"}, {queue: "small"}, {queue: "small"}, {queue: "orphan", opts: []TaskOption{After("dffff")}},
			{queue: "unique", opts: unique}, {queue: "paused"}, {queue: "deleted"}, {queue: "named", opts: []TaskOption{OnceKey("k")}}, {queue: "a"},
		}
		s.together(calls...)
		for i, want := range []error{nil, nil, ErrFull, ErrNotFound, ErrDuplicate, nil, nil, nil, nil} {
			require.ErrorIs(t, calls[i].err, want, calls[i].queue)
		}
		require.Len(t, s.batches, 2)
		require.Equal(t, 6, s.batches[0].parts)
		require.Equal(t, 2, s.batches[1].parts, "the submits to the small queue, each by itself")
		require.Less(t, fmt.Sprintf("%20s", calls[0].id), fmt.Sprintf("%20s", calls[8].id), "the order within a queue")
		for queue, want := range map[string]int{"a": 2, "small": 2, "orphan": 0, "unique": 1, "paused": 2, "deleted": 1, "named": 1} {
			s.requireReady(queue, want)
		}
	})
}

func TestACallerThatGivesUpLeavesTheOthersOfItsCommandAlone(t *testing.T) {
	withSharing(t, func(t *testing.T, s *sharing) {
		w := s.node.world
		early, late, patient := &sharedSubmit{queue: "early", timeout: w.commit / 2}, &sharedSubmit{queue: "late", timeout: time.Second}, &sharedSubmit{queue: "patient"}
		time.AfterFunc(w.commit*3/2, func() { w.set(func() { w.noQuorum = true }) })
		time.AfterFunc(2*time.Second, func() { w.set(func() { w.noQuorum = false }) })
		s.together(early, late, patient)
		require.NoError(t, patient.err)
		require.ErrorIs(t, early.err, consensus.ErrNoQuorum)
		require.ErrorIs(t, late.err, consensus.ErrUnknown)
		_, err := consensus.Retry[TaskID](t.Context(), late.err)
		require.NoError(t, err)
		s.requireReady("early", 0)
		s.requireReady("late", 1)
	})
}

func TestEveryCallerOfASharedCommandCanRetry(t *testing.T) {
	withSharing(t, func(t *testing.T, s *sharing) {
		s.loseAnswers = true
		calls := []*sharedSubmit{{queue: "a", timeout: time.Second}, {queue: "b", timeout: time.Second}, {queue: "b", timeout: time.Second}}
		s.together(calls...)
		ids := map[TaskID]bool{}
		for _, c := range calls {
			require.ErrorIs(t, c.err, consensus.ErrUnknown)
			id, err := consensus.Retry[TaskID](t.Context(), c.err)
			require.NoError(t, err)
			_, err = s.open(c.queue, Config{}).Info(t.Context(), id)
			require.NoError(t, err, "it is a task of its own queue")
			ids[id] = true
		}
		require.Len(t, ids, len(calls))
		s.requireReady("b", 2)
	})
}

func TestSharedCommandsKeepTheirLimitsAndHeadroom(t *testing.T) {
	withSharing(t, func(t *testing.T, s *sharing) {
		calls := []*sharedSubmit{{queue: "x", headroom: command.WorkHeadroom}, {queue: "huge", size: 900 << 10}, {queue: "y", headroom: command.WorkHeadroom}}
		for i := range 6 {
			calls = append(calls, &sharedSubmit{queue: fmt.Sprint("large", i), size: 50 << 10})
		}
		for i := range 2 * command.MaxParts {
			calls = append(calls, &sharedSubmit{queue: fmt.Sprint("q", i)})
		}
		s.together(calls...)
		for _, c := range calls {
			require.NoError(t, c.err, c.queue)
		}
		parts := map[command.Headroom]int{}
		for _, b := range s.batches {
			require.LessOrEqual(t, b.bytes, 128<<10)
			parts[b.headroom] += b.parts
		}
		require.Equal(t, 2, parts[command.WorkHeadroom])
		require.Greater(t, parts[command.NoHeadroom], 2*command.MaxParts)
	})
}

func TestQueuesShareCommandsOnceTheClusterIsUpgraded(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		queues := make([]*Queue[load], 60)
		for i := range queues {
			q, err := Open[load](nodes[0], fmt.Sprint("q", i), Config{})
			require.NoError(t, err)
			queues[i] = q
			workers.Go(func() { assert.NoError(t, q.Handle(ctx, newRuns().handler("", 0), Workers{N: 1})) })
		}
		round := func() (submits, finishes int) {
			w.set(func() { clear(w.applied) })
			var callers sync.WaitGroup
			for _, q := range queues {
				callers.Go(func() {
					id, err := q.Submit(ctx, load{})
					assert.NoError(t, err)
					result, err := q.Wait(ctx, id)
					assert.NoError(t, err)
					assert.EqualValues(t, "done", result.State)
				})
			}
			callers.Wait()
			return w.commands(command.OpSubmit) + w.commands(command.OpSubmitBatch), w.commands(command.OpFinish) + w.commands(command.OpFinishBatch)
		}
		round()
		submits, finishes := round()
		require.LessOrEqual(t, submits, 5)
		require.LessOrEqual(t, finishes, len(queues)/2)
	})
}
