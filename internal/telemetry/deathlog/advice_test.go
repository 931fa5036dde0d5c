package deathlog

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func flushed(l *Log) string {
	var out strings.Builder
	l.Flush(slog.New(slog.NewTextHandler(&out, nil)))
	return out.String()
}

func TestTheAdviceFitsTheQueue(t *testing.T) {
	for queue, want := range map[string]string{
		"mail":                 "call Queue.Redrive or submit the task again",
		"my/clatter.saga/mail": "call Queue.Redrive or submit the task again",
		"clatter.saga/a/b":     ": clatter sagas redrive --all a/b",
		"clatter.saga/-a $b":   ": clatter sagas redrive --all -- '-a $b'",
		"clatter.saga/it's":    ": clatter doctor",
		"clatter.saga/\x1b[2J": ": clatter doctor",
	} {
		var l Log
		l.Add(Death{Queue: queue})
		assert.Contains(t, flushed(&l), want+"\"\n")
	}
}

func TestTheAdviceAtALimitFitsTheQueue(t *testing.T) {
	for dropped := range uint64(2) {
		var l Log
		l.AddLimit("mail", "dead_tasks", "redrive the tasks", dropped)
		assert.Contains(t, flushed(&l), `advice="redrive the tasks"`)

		l.AddLimit("clatter.saga/orders", "dead_tasks", "redrive the tasks", dropped)
		assert.Contains(t, flushed(&l), "clatter sagas redrive --all orders")
	}
}
