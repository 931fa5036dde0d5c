package otelclatter

import (
	"sync"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// bounds are the bucket bounds of the built-in histograms, in seconds.
var bounds = []float64{0.00025, 0.001, 0.0025, 0.01, 0.025, 0.1, 0.25, 1, 2.5, 10, 30, 120, 300, 1800}

// instruments are named so that a Prometheus exporter gives them the names of the built-in metrics.
type instruments struct {
	waits, holds, calls, delays, runs metric.Float64Histogram
	failed, lost, won, changes        metric.Int64Counter
	leaderless                        metric.Float64Counter

	ops, queues labels
}

func newInstruments(m metric.Meter) *instruments {
	histogram := func(name, description string) metric.Float64Histogram {
		h, err := m.Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(bounds...))
		return orNoop[metric.Float64Histogram](h, err, noop.Float64Histogram{})
	}
	counter := func(name, description string) metric.Int64Counter {
		c, err := m.Int64Counter(name, metric.WithDescription(description))
		return orNoop[metric.Int64Counter](c, err, noop.Int64Counter{})
	}
	leaderless, err := m.Float64Counter("clatter.raft.leaderless", metric.WithUnit("s"),
		metric.WithDescription("Time without a Raft leader, added when a leader is back."))
	return &instruments{
		waits:      histogram("clatter.lock.wait", "Duration of successful acquisitions."),
		holds:      histogram("clatter.lock.hold", "Duration of holds that have ended."),
		calls:      histogram("clatter.call", "Duration of calls to the cluster, retries included."),
		delays:     histogram("clatter.task.delay", "Time from the submit of a task to its first attempt."),
		runs:       histogram("clatter.task.run", "Duration of attempts."),
		failed:     counter("clatter.lock.failed", "Acquisitions that failed."),
		lost:       counter("clatter.lock.lost", "Holds whose lease ended before they were unlocked."),
		won:        counter("clatter.election.won", "Application elections won."),
		changes:    counter("clatter.raft.leader_changes", "New Raft leaders and terms, after the first."),
		leaderless: orNoop[metric.Float64Counter](leaderless, err, noop.Float64Counter{}),
		ops:        labels{key: "op"},
		queues:     labels{key: "queue"},
	}
}

func orNoop[T any](instrument T, err error, none T) T {
	if err != nil {
		otel.Handle(err)
		return none
	}
	return instrument
}

// maxLabels is the number of values after which a label becomes "other".
const maxLabels = 100

// labels bounds the values of one label, and keeps their options so that measuring does not allocate.
type labels struct {
	key attribute.Key

	mu    sync.RWMutex // guards known
	known map[string][]metric.RecordOption
}

func (l *labels) of(value string) []metric.RecordOption {
	l.mu.RLock()
	_, opts := l.find(value)
	l.mu.RUnlock()
	if opts != nil {
		return opts
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if value, opts = l.find(value); opts == nil {
		if l.known == nil {
			l.known = map[string][]metric.RecordOption{}
		}
		opts = []metric.RecordOption{metric.WithAttributes(l.key.String(value))}
		l.known[value] = opts
	}
	return opts
}

// find returns the label for a value, and its options if there are any yet. l.mu is held.
func (l *labels) find(value string) (string, []metric.RecordOption) {
	if opts := l.known[value]; opts != nil || len(l.known) < maxLabels {
		return value, opts
	}
	return "other", l.known["other"]
}
