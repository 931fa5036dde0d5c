package otelclatter

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.44.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	attemptKey   = attribute.Key("clatter.task.attempt")
	stolenKey    = attribute.Key("clatter.task.stolen")
	snoozedKey   = attribute.Key("clatter.task.snoozed")
	duplicateKey = attribute.Key("clatter.task.duplicate")
)

// sameTrace is how long after its submit the first attempt of a task continues the submitter's
// trace. Backends consider a trace complete some time after its last span.
const sameTrace = time.Minute

var (
	producer = trace.WithSpanKind(trace.SpanKindProducer)
	consumer = trace.WithSpanKind(trace.SpanKindConsumer)
)

// messaging returns the attributes that a sampler may look at. The others are set only on spans that
// are recorded.
func messaging(operation, queue string) trace.SpanStartOption {
	return trace.WithAttributes(
		semconv.MessagingSystemKey.String("clatter"), semconv.MessagingDestinationNameKey.String(queue),
		semconv.MessagingOperationNameKey.String(operation), semconv.MessagingOperationTypeKey.String(operation),
	)
}

func (o *observer) submit(ctx context.Context, t observe.Task) (context.Context, func(string, error)) {
	ctx, span := o.tracer.Start(ctx, "send "+t.Queue, producer, messaging("send", t.Queue))
	o.propagation().Inject(ctx, propagation.MapCarrier(t.Carry))
	if !span.IsRecording() {
		span.End()
		return ctx, nil
	}
	span.SetAttributes(nodeKey.String(t.Node))
	count := t.Count
	return ctx, func(id string, err error) {
		if count > 1 {
			span.SetAttributes(semconv.MessagingBatchMessageCountKey.Int(count))
		} else if id != "" {
			span.SetAttributes(semconv.MessagingMessageIDKey.String(id))
		}
		if errors.Is(err, workqueue.ErrDuplicate) {
			span.SetAttributes(duplicateKey.Bool(true))
			err = nil
		}
		end(span, err, "")
	}
}

func (o *observer) attempt(ctx context.Context, t observe.Task) (context.Context, func(error)) {
	began := time.Now()
	delay, labels := max(began.Sub(t.Submitted), 0), o.queues.of(t.Queue)

	// A span in the context of Handle is no parent: all tasks would be one endless trace.
	if trace.SpanContextFromContext(ctx).IsValid() {
		ctx = withoutSpan(ctx)
	}
	ctx = o.propagation().Extract(ctx, propagation.MapCarrier(t.Carry))

	opts := append(make([]trace.SpanStartOption, 0, 4), consumer, messaging("process", t.Queue))
	if send := trace.SpanContextFromContext(ctx); send.IsValid() {
		opts = append(opts, trace.WithLinks(trace.Link{SpanContext: send}))
	}
	if t.Attempt > 1 || delay > sameTrace {
		opts = append(opts, trace.WithNewRoot())
	}

	ctx, span := o.tracer.Start(ctx, "process "+t.Queue, opts...)
	if span.IsRecording() {
		span.SetAttributes(semconv.MessagingMessageIDKey.String(t.ID), attemptKey.Int(t.Attempt), stolenKey.Bool(t.Stolen), nodeKey.String(t.Node))
	}
	if t.Attempt == 1 {
		o.delays.Record(ctx, delay.Seconds(), labels...)
	}

	return ctx, func(err error) {
		defer func() { end(span, err, "") }() // the methods of a handler's error may panic
		o.runs.Record(ctx, time.Since(began).Seconds(), labels...)
		if errors.Is(err, workqueue.ErrSnoozed) {
			span.SetAttributes(snoozedKey.Bool(true))
			err = nil
		}
	}
}
