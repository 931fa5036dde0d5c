// Package audit writes one log line for each operator command.
package audit

import (
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// maxRoutine is how many routine records of one caller and command are logged in a minute.
const maxRoutine = 100

// Record describes an operator command. It has no stored values or payloads.
type Record struct {
	Command string
	Name    string // of what the command acts on
	Details []any  // log keys and values

	// Routine marks a command that a program may also send at a high rate.
	Routine bool
}

// Log writes records. The zero value is ready for use.
type Log struct {
	mu      sync.Mutex
	since   time.Time
	routine map[[2]string]int // by caller and command
}

// Write logs a command of the node caller.
func (l *Log) Write(to *slog.Logger, caller string, r Record) {
	attrs := []any{"command", r.Command, "caller", caller}
	if strings.HasPrefix(r.Name, "clatter.once/") { // the rest is an idempotency key
		r.Name = "clatter.once/(hidden)"
	}
	if r.Name != "" {
		attrs = append(attrs, "name", r.Name)
	}
	attrs = append(attrs, r.Details...)
	if r.Routine {
		switch n := l.count(caller, r.Command); {
		case n > maxRoutine:
			return
		case n == maxRoutine:
			attrs = append(attrs, "repeats", "not logged for up to a minute")
		}
	}
	for i, value := range attrs {
		if text, ok := value.(string); ok {
			attrs[i] = display.Text(text)
		}
	}
	to.Info("operator command", attrs...)
}

func (l *Log) count(caller, command string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.routine == nil || time.Since(l.since) >= time.Minute {
		l.since, l.routine = time.Now(), map[[2]string]int{}
	}
	key := [2]string{caller, command}
	l.routine[key]++
	return l.routine[key]
}
