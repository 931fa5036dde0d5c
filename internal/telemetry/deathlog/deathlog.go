// Package deathlog logs dead tasks. Thousands can die in a second, so it writes one line for each queue
// and cause in an interval. That line counts the others, so that every death is accounted for.
package deathlog

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// interval is the least time between two lines for one queue and cause.
const interval = 10 * time.Second

// Death is the end of one task.
type Death struct {
	Queue, Task string
	Attempt     int
	Cause       string // one of a few fixed texts
	Err         string
}

type kind struct{ queue, cause, limit string }

type line struct {
	first  Death
	others int

	// Of a line from AddLimit.
	limit, advice string
	dropped       uint64
}

// Log collects deaths. The zero value is ready to use.
type Log struct {
	mu      sync.Mutex // guards what follows
	lines   []*line
	byKind  map[kind]*line
	running bool
}

// Add records a death and does not block. If it returns true, the caller must call [Log.Flush] and then [Log.Run].
func (l *Log) Add(d Death) (start bool) { return l.add(line{first: d}) }

// AddLimit is [Log.Add] for a limit on the dead tasks of a queue: it has dropped some, or is near if dropped is 0.
func (l *Log) AddLimit(queue, limit, advice string, dropped uint64) (start bool) {
	return l.add(line{first: Death{Queue: queue}, limit: limit, advice: advice, dropped: dropped})
}

func (l *Log) add(one line) (start bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := kind{one.first.Queue, one.first.Cause, one.limit}
	if known := l.byKind[k]; known != nil {
		known.others++
		known.dropped += one.dropped
		return false
	}
	if l.byKind == nil {
		l.byKind = map[kind]*line{}
	}
	l.byKind[k] = new(one)
	l.lines = append(l.lines, l.byKind[k])
	start, l.running = !l.running, true
	return start
}

// Run logs what was added after each interval. It returns when an interval has
// passed without a death, or when ctx has ended.
func (l *Log) Run(ctx context.Context, log *slog.Logger) {
	for ; ; l.Flush(log) {
		select {
		case <-time.After(interval):
		case <-ctx.Done():
		}
		if l.rest() {
			return
		}
	}
}

// Flush logs what was added so far.
func (l *Log) Flush(log *slog.Logger) {
	l.mu.Lock()
	lines := l.lines
	l.lines, l.byKind = nil, nil
	l.mu.Unlock()
	for _, one := range lines {
		switch d := &one.first; {
		case one.dropped > 0:
			log.Warn("the oldest dead tasks were dropped at a limit", "queue", d.Queue, "limit", one.limit, "dropped", one.dropped, "advice", one.nextStep())
		case one.limit == command.DeadShareLimit:
			log.Warn("dead tasks are near their share of memory, at which new tasks are refused", "queue", d.Queue, "advice", one.nextStep())
		case one.limit != "":
			log.Warn("dead tasks are near a limit, beyond which the oldest are dropped", "queue", d.Queue, "limit", one.limit, "advice", one.nextStep())
		default:
			log.Warn("a task is dead", "queue", d.Queue, "task", d.Task, "attempt", d.Attempt, "err", d.Err, "cause", d.Cause, "others", one.others,
				"advice", one.nextStep())
		}
	}
}

// rest reports whether there is nothing to log. The next Add then starts another Run.
func (l *Log) rest() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = len(l.lines) > 0
	return !l.running
}
