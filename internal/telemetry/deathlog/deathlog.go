// Package deathlog logs dead tasks. Thousands can die in a second, so it writes one line for each queue
// and cause in an interval. That line counts the others, so that every death is accounted for.
package deathlog

import (
	"context"
	"log/slog"
	"sync"
	"time"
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

type kind struct{ queue, cause string }

type line struct {
	first  Death
	others int
}

// Log collects deaths. The zero value is ready to use.
type Log struct {
	mu      sync.Mutex // guards what follows
	lines   []*line
	byKind  map[kind]*line
	running bool
}

// Add records a death and does not block. If it returns true, the caller must call [Log.Flush] and then [Log.Run].
func (l *Log) Add(d Death) (start bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := kind{d.Queue, d.Cause}
	if known := l.byKind[k]; known != nil {
		known.others++
		return false
	}
	if l.byKind == nil {
		l.byKind = map[kind]*line{}
	}
	l.byKind[k] = &line{first: d}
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
		d := &one.first
		log.Warn("a task is dead", "queue", d.Queue, "task", d.Task, "attempt", d.Attempt, "err", d.Err, "cause", d.Cause, "others", one.others,
			"advice", "fix the cause, then call Queue.Redrive or submit the task again")
	}
}

// rest reports whether there is nothing to log. The next Add then starts another Run.
func (l *Log) rest() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = len(l.lines) > 0
	return !l.running
}
