package otelclatter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.44.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/observe"
)

// scope is the name of the instrumentation scope.
const scope = "github.com/clatter-go/clatter/node/otelclatter"

const nodeKey = attribute.Key("clatter.node")

// Option is an option of [Hooks].
type Option func(*config)

type config struct {
	tracers    trace.TracerProvider
	meters     metric.MeterProvider
	propagator propagation.TextMapPropagator
}

// WithTracerProvider sets where spans go. The default, also for nil, is the global provider.
func WithTracerProvider(p trace.TracerProvider) Option { return func(c *config) { c.tracers = p } }

// WithMeterProvider sets where measurements go. The default, also for nil, is the global provider.
func WithMeterProvider(p metric.MeterProvider) Option { return func(c *config) { c.meters = p } }

// WithPropagator sets how context travels with a task. The default, also for nil, is the global
// propagator, or W3C Trace Context while none is set.
func WithPropagator(p propagation.TextMapPropagator) Option {
	return func(c *config) { c.propagator = p }
}

// observer holds the state of one result of Hooks.
type observer struct {
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator // nil: see propagation
	*instruments
	leaders leaders
}

// Hooks returns the hooks for node.Config.Hooks. Several nodes may share them. An instrument that
// cannot be created is reported to [otel.Handle] and left out.
func Hooks(opts ...Option) observe.Hooks {
	var c config
	for _, o := range opts {
		if o != nil {
			o(&c)
		}
	}
	if c.tracers == nil {
		c.tracers = otel.GetTracerProvider()
	}
	if c.meters == nil {
		c.meters = otel.GetMeterProvider()
	}
	o := &observer{
		tracer:      c.tracers.Tracer(scope, trace.WithSchemaURL(semconv.SchemaURL)),
		propagator:  c.propagator,
		instruments: newInstruments(c.meters.Meter(scope)),
	}
	return observe.Hooks{Call: o.call, Wait: o.wait, Hold: o.hold, Submit: o.submit, Attempt: o.attempt, Leader: o.leader}
}

// propagation returns the propagator in force. The global one may be set after the node has started.
func (o *observer) propagation() propagation.TextMapPropagator {
	if o.propagator != nil {
		return o.propagator
	}
	if p := otel.GetTextMapPropagator(); len(p.Fields()) > 0 {
		return p
	}
	return propagation.TraceContext{}
}

// call makes a span only under a recording parent, so that lease renewals start no traces.
func (o *observer) call(ctx context.Context, c observe.Call) func(error) {
	var span trace.Span
	if trace.SpanFromContext(ctx).IsRecording() {
		_, span = o.tracer.Start(ctx, "clatter "+c.Op, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attribute.String("clatter.op", c.Op)))
		if c.Site != "" {
			span.SetAttributes(attribute.String("clatter.site", c.Site))
		}
	}
	began := time.Now()
	return func(err error) {
		o.calls.Record(ctx, time.Since(began).Seconds(), o.ops.of(c.Op)...)
		switch {
		case span == nil:
		case errors.Is(err, consensus.ErrDenied): // its text has the key
			end(span, consensus.ErrDenied, fmt.Sprintf("%T", err))
		default:
			end(span, err, "")
		}
	}
}

// end ends a span, which has failed unless err is nil. The default of kind is the type of err.
func end(span trace.Span, err error, kind string) {
	defer span.End() // the Error method of a handler's error may panic
	if err == nil || !span.IsRecording() {
		return
	}
	if kind == "" {
		kind = fmt.Sprintf("%T", err)
	}
	span.SetAttributes(semconv.ErrorTypeKey.String(kind))
	span.SetStatus(codes.Error, strings.ToValidUTF8(err.Error(), "\uFFFD")) // OTLP refuses other text
}

// withoutSpan returns a context in which the next span starts a trace.
func withoutSpan(ctx context.Context) context.Context {
	return trace.ContextWithSpanContext(ctx, trace.SpanContext{})
}
