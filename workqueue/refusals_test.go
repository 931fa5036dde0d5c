package workqueue

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// period is an enumeration whose zero value cannot be encoded.
type period int

func (p period) MarshalText() ([]byte, error) {
	if p == 0 {
		return nil, errors.New("no such period")
	}
	return []byte("daily"), nil
}

func (p *period) UnmarshalText([]byte) error { *p = 1; return nil }

func TestCronEncodesOnlyThePayloadsOfItsFunction(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		q, err := Open[period](nodes[0], "reports", Config{})
		require.NoError(t, err)
		daily := func(time.Time) period { return 1 }
		require.NoError(t, q.Cron(t.Context(), "a", Every(time.Minute), daily, RunOnce, ExpireAfter(time.Hour)))
		require.ErrorContains(t, q.Cron(t.Context(), "b", Every(time.Minute), daily, RunOnce, Priority(10)), "Priority")
	})
}

func TestOnlyASliceThatCanFitIsToldToTryLater(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		q, _ := submitPayouts(t, nodes[0], Config{Mode: mode, MaxReady: 3}, 1)
		for n, advice := range map[int]string{3: "try again later", 4: "smaller parts"} {
			_, err := q.SubmitSlice(t.Context(), make([]newPayout, n))
			require.ErrorIs(t, err, ErrFull)
			require.ErrorContains(t, err, advice)
		}
	})
}

func TestASliceWhoseKeysExceedACommandIsToldSo(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		q, err := Open[int](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		key := OrderKey(strings.Repeat("k", 256))
		_, err = q.SubmitSlice(t.Context(), make([]int, 8000), key)
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, "keys and options")
		_, err = q.SubmitSlice(t.Context(), make([]int, 7000), key)
		require.NoError(t, err, "only its estimate is too large")
	})
}

func TestDeleteWaitsOnlyForWorkersThatHaveStopped(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		_, stop := serve(t, nodes[:1], Config{}, 1, func(string) Handler[load] { return func(context.Context, *Task[load]) error { return nil } })
		defer stop()
		pass(time.Second)
		q, err := Open[load](nodes[1], "jobs", Config{})
		require.NoError(t, err)
		require.ErrorIs(t, q.Delete(t.Context(), DeleteOptions{Force: true}), ErrInUse)
		cutOff := func(cut bool) {
			w.set(func() {
				for _, s := range w.sessions {
					s.cut = cut && s.node == "n0"
				}
			})
		}
		cutOff(true)
		time.AfterFunc(100*time.Millisecond, func() { cutOff(false) })
		stop()
		require.NoError(t, q.Delete(t.Context(), DeleteOptions{}))
	})
}
