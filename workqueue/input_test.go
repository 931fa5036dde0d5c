package workqueue

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/check"
)

var errNoEncoding = errors.New("no encoding")

type unwilling struct{}

func (unwilling) MarshalBinary() ([]byte, error) { return nil, errNoEncoding }
func (*unwilling) UnmarshalBinary([]byte) error  { return nil }

func TestBadInputIsATypedErrorBeforeAnythingIsSent(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[any](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		w.set(func() { w.noQuorum = true }) // whatever is sent waits until ctx ends
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		loop := new(any)
		*loop = loop
		listed := func(f Filter) error {
			for _, err := range q.List(ctx, f) {
				return err
			}
			return nil
		}
		manyIDs := Filter{IDs: slices.Repeat([]TaskID{"d1"}, wantMaxFilterIDs+1)}
		for name, err := range map[string]error{
			"nil node":              second(Open[int]((*node)(nil), "a", Config{})),
			"node without engine":   second(Open[int](&node{}, "a", Config{})),
			"endless lease":         second(Open[int](nodes[0], "a", Config{Lease: math.MaxInt64})),
			"nil sequence":          second(q.SubmitAll(ctx, nil)),
			"function in an any":    second(q.Submit(ctx, func() {})),
			"cyclic payload":        second(q.Submit(ctx, loop)),
			"MarshalBinary fails":   second(q.Submit(ctx, unwilling{})),
			"one large string":      second(q.Submit(ctx, strings.Repeat("x", check.MaxPayload))),
			"many small strings":    second(q.Submit(ctx, slices.Repeat([]string{strings.Repeat("x", 99)}, 20_000))),
			"too many ids to list":  listed(manyIDs),
			"too many ids to purge": second(q.Purge(ctx, manyIDs)),
			"long order key":        second(q.Redrive(ctx, Filter{OrderKey: strings.Repeat("x", check.MaxName+1)})),
		} {
			require.ErrorAs(t, err, new(*InvalidError), name)
		}
		require.ErrorIs(t, second(q.Submit(ctx, unwilling{})), errNoEncoding)
		require.NoError(t, ctx.Err())
		require.Zero(t, w.commands(command.OpSubmit)+w.commands(command.OpSweep))
	})
}

// Programs write math.MaxInt64 for "no limit".
func TestTheLongestDurationsDoNotOverflow(t *testing.T) {
	const forever = time.Duration(math.MaxInt64)
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[int](nodes[0], "jobs", Config{Mode: mode, Timeout: forever, Retention: forever})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.work.Go(func() {
			_ = q.Handle(ctx, func(ctx context.Context, task *Task[int]) error {
				if task.Payload == 1 {
					return RetryAfter(forever, errors.New("never again"))
				}
				return ctx.Err()
			}, Workers{N: 1, Drain: forever})
		})
		require.NoError(t, errors.Join(
			second(q.Submit(ctx, 0, Delay(forever))),
			second(q.Submit(ctx, 0, At(time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)), ExpireAfter(time.Hour))),
			second(q.Submit(ctx, 0, Deadline(time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)))),
			second(q.Submit(ctx, 1)),
		))
		pass(2 * time.Second)
		s, err := q.Stats(ctx)
		require.NoError(t, err)
		require.Equal(t, []int{2, 1, 1, 0}, []int{s.Scheduled, s.Done, s.Retry, s.Dead})
	})
}
