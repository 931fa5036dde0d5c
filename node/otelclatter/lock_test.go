package otelclatter_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/trace"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

func TestWorkUnderALockIsAChildOfItsHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		ctx, request := r.tracer.Start(t.Context(), "request")
		var token lock.Token
		require.NoError(t, r.Node(0).Mutex("orders/7").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
			token = h.Token()
			time.Sleep(3 * time.Second)
			_, err := r.Node(0).KV("").Put(ctx, "k", nil)
			return err
		}))

		wait, hold, txn := r.await("lock wait", 1)[0], r.await("lock hold", 1)[0], r.await("clatter txn", 1)[0]
		requireChild(t, request.SpanContext(), wait)
		requireChild(t, request.SpanContext(), hold)
		requireChild(t, wait.SpanContext, r.await("clatter acquire", 1)[0])
		requireChild(t, hold.SpanContext, txn)
		require.Equal(t, trace.SpanKindClient, txn.SpanKind)
		require.EqualValues(t, token, attr(wait, "clatter.lock.token").AsInt64())
		require.EqualValues(t, token, attr(hold, "clatter.lock.token").AsInt64())
		require.Equal(t, "orders/7", attr(hold, "clatter.lock.name").AsString())
		require.Equal(t, "n0", attr(hold, "clatter.node").AsString())
		require.Equal(t, "released", attr(hold, "clatter.lock.end").AsString())

		require.Positive(t, r.counts("clatter.call")["op=renew"])
		require.Empty(t, r.spans("clatter renew"), "renewals start no traces")

		point := r.metric("clatter.lock.hold").(metricdata.Histogram[float64]).DataPoints[0]
		require.Len(t, point.Bounds, len(recorder.Bounds))
		for i, b := range recorder.Bounds {
			require.InEpsilon(t, b.Seconds(), point.Bounds[i], 1e-9)
		}
		require.EqualValues(t, 1, point.BucketCounts[slices.Index(point.Bounds, 10)])
	})
}

func TestFailuresLossesAndLeaderChangesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 3)
		leader := r.Index(r.WaitLeader(t.Context()))
		m, other := r.Node(leader).Mutex("m/1"), r.Node((leader+1)%3).Mutex("m/1")
		h, err := m.Lock(t.Context())
		require.NoError(t, err)
		_, err = other.TryLock(t.Context())
		require.ErrorIs(t, err, lock.ErrLocked)
		_, err = m.Lock(h.Context())
		require.ErrorIs(t, err, lock.ErrDeadlock)
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = other.Lock(brief)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, map[string]int{
			"class=m,kind=mutex,reason=busy": 1, "class=m,kind=mutex,reason=deadlock": 1, "class=m,kind=mutex,reason=timeout": 1,
		}, r.counts("clatter.lock.failed"))
		require.Equal(t, map[string]int{"class=m,kind=mutex": 1}, r.counts("clatter.lock.wait"))

		r.Isolate(leader)
		hold := r.await("lock hold", 1)[0]
		require.Equal(t, codes.Error, hold.Status.Code)
		require.Equal(t, "lost", attr(hold, "clatter.lock.end").AsString())
		require.Equal(t, map[string]int{"class=m,kind=mutex": 1}, r.counts("clatter.lock.lost"))

		r.Heal()
		time.Sleep(30 * time.Second)
		require.GreaterOrEqual(t, r.counts("clatter.raft.leader_changes")[""], 3, "one on each node")
		require.Greater(t, r.metric("clatter.raft.leaderless").(metricdata.Sum[float64]).DataPoints[0].Value, 1.0)
	})
}

func TestATermIsTwoShortSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		ctx, caller := r.tracer.Start(t.Context(), "main")
		require.NoError(t, r.Node(0).Election("janitor").Run(ctx, func(ctx context.Context, _ *election.Leadership) error {
			require.Len(t, r.spans("elected"), 1)
			_, work := r.tracer.Start(ctx, "work")
			work.End()
			time.Sleep(time.Second)
			return nil
		}))

		elected, deposed := r.await("elected", 1)[0], r.await("deposed", 1)[0]
		requireChild(t, caller.SpanContext(), elected)
		requireLink(t, elected, deposed)
		require.Equal(t, deposed.StartTime, deposed.EndTime)
		require.False(t, r.await("work", 1)[0].Parent.IsValid(), "work under a term starts its own traces")
		require.Empty(t, append(r.spans("lock hold"), r.spans("lock wait")...))
		require.Equal(t, map[string]int{"class=janitor": 1}, r.counts("clatter.election.won"))
	})
}

func TestSpansHaveNoKeyOfOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		ctx, _ := r.tracer.Start(t.Context(), "request")
		_, _, err := once.Do(ctx, r.Node(0), "welcome/ada@example.com", func(context.Context, lock.Token) (int, error) { return 1, nil })
		require.NoError(t, err)
		for _, name := range []string{"lock wait", "lock hold"} {
			require.Equal(t, "clatter.once/(hidden)", attr(r.await(name, 1)[0], "clatter.lock.name").AsString())
		}
	})
}
