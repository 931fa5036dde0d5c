package workqueue

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

type (
	oldPayout struct{ Account int }
	newPayout struct{ Account string }
)

// handleAs handles the queue "jobs" with payload type T until stop is called or the node closes.
func handleAs[T any](t *testing.T, n *node, cfg Config, workers int, work time.Duration) (q *Queue[T], stop func()) {
	q, err := Open[T](n, "jobs", cfg)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	n.world.work.Go(func() {
		_ = q.Handle(ctx, func(context.Context, *Task[T]) error { pass(work); return nil }, Workers{N: workers})
	})
	return q, stop
}

func submitPayouts(t *testing.T, n *node, cfg Config, count int) (*Queue[newPayout], []TaskID) {
	q, err := Open[newPayout](n, "jobs", cfg)
	require.NoError(t, err)
	ids, err := q.SubmitAll(t.Context(), func(yield func(newPayout, []TaskOption) bool) {
		for i := 0; i < count && yield(newPayout{"acct"}, nil); i++ {
		}
	})
	require.NoError(t, err)
	return q, ids
}

func requireDoneAtFirstAttempt[T any](t *testing.T, q *Queue[T], within time.Duration, ids ...TaskID) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	for _, id := range ids {
		r, err := q.Wait(ctx, id)
		require.NoError(t, err)
		require.Equal(t, "done", r.State, r.Err)
		require.Equal(t, 1, r.Attempts)
	}
}

func TestABusyWorkerGetsTheTasksThatIdleOnesCannotDecode(t *testing.T) {
	for name, capable := range map[string]int{"at the submitter": 0, "elsewhere": 2} {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, 3, func(t *testing.T, w *world, nodes []*node, mode Mode) {
				cfg := Config{Mode: mode, MaxAttempts: 1}
				for i, n := range nodes {
					if i == capable {
						handleAs[newPayout](t, n, cfg, 1, 100*time.Millisecond)
					} else {
						handleAs[oldPayout](t, n, cfg, 8, 0)
					}
				}
				pass(time.Second)
				q, ids := submitPayouts(t, nodes[0], cfg, 30)
				requireDoneAtFirstAttempt(t, q, 5*time.Second, ids...)
			})
		})
	}
}

func TestATaskThatNobodyCanDecodeWaitsQuietlyAndHoldsUpNoOther(t *testing.T) {
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		cfg := Config{Mode: mode, MaxAttempts: 1}
		old, _ := handleAs[oldPayout](t, nodes[0], cfg, 1, 0)
		_, stop := handleAs[oldPayout](t, nodes[1], cfg, 1, 0)
		q, ids := submitPayouts(t, nodes[0], cfg, 10)
		pass(20 * time.Second)
		s := statsOf(t, q)
		require.Equal(t, 10, s.Undecodable)
		require.LessOrEqual(t, w.commands(command.OpFinish), 20)
		require.LessOrEqual(t, s.Stolen, 60)
		id, err := old.Submit(t.Context(), oldPayout{7})
		require.NoError(t, err)
		requireDoneAtFirstAttempt(t, q, time.Second, id)
		stop()
		handleAs[newPayout](t, nodes[1], cfg, 1, 0)
		requireDoneAtFirstAttempt(t, q, time.Minute, ids...)
	})
}

func TestOneNodeMayHandleAQueueWithTwoPayloadTypes(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		cfg := Config{Mode: mode, MaxAttempts: 1}
		handleAs[newPayout](t, nodes[0], cfg, 1, 0)
		pass(time.Second)
		handleAs[oldPayout](t, nodes[0], cfg, 1, 0)
		pass(time.Second)
		q, ids := submitPayouts(t, nodes[0], cfg, 1)
		requireDoneAtFirstAttempt(t, q, 5*time.Second, ids...)
	})
}

func TestReserveLeavesWhatItCannotDecode(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{MaxAttempts: 1}
		q, ids := submitPayouts(t, nodes[0], cfg, 1)
		old, err := Open[oldPayout](nodes[0], "jobs", cfg)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = old.Reserve(ctx, time.Minute)
		require.ErrorContains(t, err, "decode")
		_, err = old.Reserve(ctx, time.Minute)
		require.ErrorIs(t, err, context.DeadlineExceeded, "it is not given the task again")
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Ack(t.Context()))
		requireDoneAtFirstAttempt(t, q, time.Second, ids...)
	})
}

// sealedPayload decodes once sealedKey is set.
type sealedPayload struct{}

var sealedKey atomic.Bool

func (sealedPayload) MarshalBinary() ([]byte, error) { return []byte("x"), nil }

func (*sealedPayload) UnmarshalBinary([]byte) error {
	if !sealedKey.Load() {
		return errors.New("no key")
	}
	return nil
}

func TestATypeThatDecodesItselfIsAskedAgain(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		sealedKey.Store(false)
		q, _ := handleAs[sealedPayload](t, nodes[0], Config{Mode: mode, MaxAttempts: 1}, 1, 0)
		id, err := q.Submit(t.Context(), sealedPayload{})
		require.NoError(t, err)
		pass(2500 * time.Millisecond)
		require.Equal(t, 1, statsOf(t, q).Undecodable)
		sealedKey.Store(true)
		requireDoneAtFirstAttempt(t, q, 10*time.Second, id)
	})
}

func TestAThiefHandsBackABorrowedTaskThatItCannotDecode(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"brief", time.Millisecond})
		old, err := Open[struct{ Name int }](s.nodes[1], "chores", s.cfg)
		require.NoError(s, err)
		s.world.work.Go(func() {
			_ = old.Handle(context.Background(), func(context.Context, *Task[struct{ Name int }]) error { return nil }, Workers{N: 1})
		})
		pass(10 * time.Millisecond)
		s.nodes[1].peer.probe(s.nodes[0].peer)
		pass(40 * time.Millisecond)
		require.Positive(s, s.world.commands(command.OpLend))
		info := infoOf(s.T, s.queue, id)
		require.Contains(s, info.Err, "cannot be decoded on node n1")
		require.NotEqual(s, "scheduled", info.State, "it is withheld from the thief, and not delayed")
		requireDoneAtFirstAttempt(s.T, s.queue, time.Second, id)
	})
}
