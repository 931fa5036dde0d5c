package otelclatter_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/clatter-go/clatter/node/otelclatter"
	"github.com/clatter-go/clatter/workqueue"
)

func stolen(s tracetest.SpanStub) bool { return attr(s, "clatter.task.stolen").AsBool() }

func TestOneTraceSpansSubmitterAndWorker(t *testing.T) {
	volatile := workqueue.Config{Mode: workqueue.Volatile}
	for name, c := range map[string]struct {
		cfg     workqueue.Config
		between func(r *rig, q *workqueue.Queue[time.Duration])
	}{
		"after stealing": {volatile, func(*rig, *workqueue.Queue[time.Duration]) {}},
		"after a leader change": {between: func(r *rig, _ *workqueue.Queue[time.Duration]) {
			leader := r.Index(r.WaitLeader(r.t.Context()))
			r.Crash(leader)
			r.Restart(leader)
		}},
		"after a restore": {between: func(r *rig, q *workqueue.Queue[time.Duration]) {
			var backup bytes.Buffer
			require.NoError(r.t, r.Node(0).Admin().Snapshot(r.t.Context(), &backup))
			require.NoError(r.t, q.Delete(r.t.Context(), workqueue.DeleteOptions{Force: true}))
			require.NoError(r.t, r.Node(0).Admin().Restore(r.t.Context(), &backup))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, 3)
				ctx, request := r.tracer.Start(t.Context(), "request")
				q := r.queue(0, c.cfg)
				id, err := q.Submit(ctx, 0)
				require.NoError(t, err)
				c.between(r, q)
				r.handle(1, c.cfg, func(ctx context.Context, _ *workqueue.Task[time.Duration]) error {
					_, work := r.tracer.Start(ctx, "work")
					work.End()
					return nil
				})

				send, process := r.await("send jobs", 1)[0], r.await("process jobs", 1)[0]
				requireChild(t, request.SpanContext(), send)
				requireChild(t, send.SpanContext, process)
				requireChild(t, process.SpanContext, r.await("work", 1)[0])
				requireLink(t, send, process)
				require.Equal(t, []trace.SpanKind{trace.SpanKindProducer, trace.SpanKindConsumer}, []trace.SpanKind{send.SpanKind, process.SpanKind})
				for node, s := range map[string]tracetest.SpanStub{"n0": send, "n1": process} {
					require.Equal(t, string(id), attr(s, "messaging.message.id").AsString())
					require.Equal(t, "jobs", attr(s, "messaging.destination.name").AsString())
					require.Equal(t, node, attr(s, "clatter.node").AsString())
				}
				require.Equal(t, c.cfg.Mode == workqueue.Volatile, stolen(process))
			})
		})
	}
}

func TestABorrowedTaskContinuesItsTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 3)
		for i := range 3 {
			r.handle(i, workqueue.Config{}, sleeper)
		}
		q := r.queue(0, workqueue.Config{})
		// Brief tasks behind a long one are lent to idle nodes.
		const burst = 90
		for round := 1; !slices.ContainsFunc(r.spans("process jobs"), stolen); round++ {
			require.Less(t, round, 40, "no task is ever borrowed")
			_, err := q.SubmitAll(t.Context(), func(yield func(time.Duration, []workqueue.TaskOption) bool) {
				for i, takes := 0, 100*time.Millisecond; i < burst && yield(takes, nil); i, takes = i+1, time.Millisecond {
				}
			})
			require.NoError(t, err)
			send := r.await("send jobs", round)[round-1]
			require.EqualValues(t, burst, attr(send, "messaging.batch.message_count").AsInt64())
			for _, process := range r.await("process jobs", round*burst)[(round-1)*burst:] {
				requireChild(t, send.SpanContext, process)
			}
		}
	})
}

func TestRetriesAndLateTasksStartLinkedTraces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		results := []error{workqueue.Snooze(time.Second), errors.New("bad \xff byte"), nil, nil}
		r.handle(0, workqueue.Config{}, func(context.Context, *workqueue.Task[time.Duration]) (err error) {
			err, results = results[0], results[1:]
			return err
		})
		q := r.queue(0, workqueue.Config{})
		_, err := q.Submit(t.Context(), 0)
		require.NoError(t, err)
		r.await("process jobs", 3)
		_, err = q.Submit(t.Context(), 0, workqueue.Delay(61*time.Second))
		require.NoError(t, err)

		send, process := r.await("send jobs", 2), r.await("process jobs", 4)
		snoozed, failed, retried, late := process[0], process[1], process[2], process[3]
		require.Equal(t, codes.Unset, snoozed.Status.Code)
		require.True(t, attr(snoozed, "clatter.task.snoozed").AsBool())
		requireChild(t, send[0].SpanContext, failed)
		require.Equal(t, codes.Error, failed.Status.Code)
		require.Equal(t, "bad \uFFFD byte", failed.Status.Description)
		require.EqualValues(t, 2, attr(retried, "clatter.task.attempt").AsInt64())
		for i, s := range []tracetest.SpanStub{retried, late} {
			require.False(t, s.Parent.IsValid())
			require.NotEqual(t, send[i].SpanContext.TraceID(), s.SpanContext.TraceID())
			requireLink(t, send[i], s)
		}
		require.Equal(t, map[string]int{"queue=jobs": 4}, r.counts("clatter.task.run"))
		require.Equal(t, map[string]int{"queue=jobs": 3}, r.counts("clatter.task.delay"))
	})
}

func TestARepeatedSubmitUnderAnotherSpanReturnsTheFirstID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		q := r.queue(0, workqueue.Config{})
		first, err := q.Submit(t.Context(), 0, workqueue.OnceKey("order-1"))
		require.NoError(t, err)
		second, err := q.Submit(t.Context(), 0, workqueue.OnceKey("order-1"))
		require.NoError(t, err)
		require.Equal(t, first, second)

		r.handle(0, workqueue.Config{}, sleeper)
		send := r.await("send jobs", 2)
		require.NotEqual(t, send[0].SpanContext.TraceID(), send[1].SpanContext.TraceID())
		requireChild(t, send[0].SpanContext, r.await("process jobs", 1)[0])
	})
}

func TestThePropagatorDecidesWhatTravels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1, otelclatter.WithPropagator(propagation.Baggage{}))
		tenants := make(chan string, 1)
		r.handle(0, workqueue.Config{}, func(ctx context.Context, _ *workqueue.Task[time.Duration]) error {
			tenants <- baggage.FromContext(ctx).Member("tenant").Value()
			return nil
		})
		bag, err := baggage.Parse("tenant=acme")
		require.NoError(t, err)
		_, err = r.queue(0, workqueue.Config{}).Submit(baggage.ContextWithBaggage(t.Context(), bag), 0)
		require.NoError(t, err)
		require.Equal(t, "acme", <-tenants)
		process := r.await("process jobs", 1)[0]
		require.False(t, process.Parent.IsValid(), "the span of Handle's context is no parent")
		require.Empty(t, process.Links)
	})
}

func TestQueueLabelsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		for i := range 105 {
			q, err := workqueue.Open[int](r.Node(0), fmt.Sprint("q", i), workqueue.Config{})
			require.NoError(t, err)
			_, err = q.Submit(t.Context(), i)
			require.NoError(t, err)
			task, err := q.Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			require.NoError(t, task.Ack(t.Context()))
		}
		runs := r.counts("clatter.task.run")
		require.Len(t, runs, 101)
		require.Equal(t, 5, runs["queue=other"])
	})
}
