package ui

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

const maxEvents = 1000

type level string

const (
	levelInfo  level = "info"
	levelWarn  level = "warn"
	levelError level = "error"
)

type event struct {
	Seq   int       `json:"seq"`
	Time  time.Time `json:"time"`
	Kind  string    `json:"kind"` // member, raft, election, queue or action
	Level level     `json:"level"`
	Text  string    `json:"text"`
}

// eventLog keeps the last events.
type eventLog struct {
	mu     sync.Mutex
	seq    int
	events []event
}

func (l *eventLog) add(kind string, severity level, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seq++
	l.events = appendBounded(l.events, event{l.seq, time.Now(), kind, severity, fmt.Sprintf(format, args...)}, maxEvents)
}

// find returns the newest events of a kind that contain a text, in any case. Empty arguments match all.
func (l *eventLog) find(kind, text string, limit int) (found []event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	text = strings.ToLower(text)
	for _, e := range slices.Backward(l.events) {
		if len(found) == limit {
			break
		}
		if (kind == "" || e.Kind == kind) && strings.Contains(strings.ToLower(e.Text), text) {
			found = append(found, e)
		}
	}
	return found
}
