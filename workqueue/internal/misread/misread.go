// Package misread warns of payloads and results that were decoded, but perhaps not as their writer meant. They keep
// their value, because programs may rely on it.
package misread

import (
	"log/slog"
	"reflect"
	"runtime"
	"sync"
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

// results has the Log of each JSON result that is still in use, under the address of its bytes. Programs
// compare and serialize a Result, so it cannot have a field for that. A weak pointer cannot be the key, because
// making one of mapped memory ends the process.
var results sync.Map

type tracked struct {
	address uintptr
	log     *Log
}

// Track makes [Of] return l for the Value of a Result, which must not be shared.
func (l *Log) Track(value []byte) {
	if len(value) > 0 && wire.WrittenAsJSON(wire.TrimConverted(value)) {
		t := &tracked{reflect.ValueOf(value).Pointer(), l}
		results.Store(t.address, t)
		// The address may be in use again before the cleanup runs.
		runtime.AddCleanup(&value[0], func(t *tracked) { results.CompareAndDelete(t.address, t) }, t)
	}
}

// Of returns the Log that tracks value, or nil.
func Of(value []byte) *Log {
	found, _ := results.Load(reflect.ValueOf(value).Pointer())
	if t, ok := found.(*tracked); ok && wire.WrittenAsJSON(wire.TrimConverted(value)) {
		return t.log
	}
	return nil
}
