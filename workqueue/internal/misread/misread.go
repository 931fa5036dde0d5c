// Package misread warns of payloads and results that were decoded, but perhaps not as their writer meant. They keep
// their value, because programs may rely on it.
package misread

import (
	"log/slog"
	"reflect"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wire"
)

const useJSON = "; to have it read by encoding/json alone, wrap the type in api.JSON in all Go programs of a new queue"

var messages = map[wire.DoubtKind]string{
	wire.MethodSkipped: " in JSON was read in Go notation, which skips an UnmarshalJSON method" + useJSON,
	wire.HiddenSet:     ` in JSON was read in Go notation, which has set a field with the tag json:"-"` + useJSON,
	wire.NoSharedField: " has none of the fields of the handler's type, so the handler gets an empty value; " +
		"use one queue for each type of task, and check for renamed fields",
}

// Log writes the warnings of one queue.
type Log struct {
	Logger *slog.Logger
	Queue  string

	lines throttle.Log
}

// Decode decodes b into v, and logs any doubt. what is "a payload" or "a result". A nil Log only decodes.
func (l *Log) Decode(what string, b []byte, v any) error {
	doubt, err := wire.ReadPayload(b, v)
	if err != nil || doubt.Kind == wire.NoDoubt || l == nil {
		return err
	}
	message := what + messages[doubt.Kind]
	if others, ok := l.lines.Count(message, time.Minute); ok {
		log := l.Logger.With("queue", l.Queue, "type", reflect.TypeOf(v).Elem().String())
		if doubt.Field != "" {
			log = log.With("field", doubt.Field)
		}
		log.Warn(message, "others", others)
	}
	return nil
}
