package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// keptEvent is an event of the history. The body of a change has the key's new and previous value, so
// each value would be in memory twice more. A large one is shared with the key and its next change instead.
type keptEvent struct {
	command.Event
	spliced *codec.Spliced // replaces Body, unless it is nil
}

// keepChange returns the event of a change, sharing the given values. They must never be written to.
func keepChange(e command.Event, value, previous []byte) keptEvent {
	spliced := codec.Splice(e.Body, value, previous)
	if spliced != nil {
		e.Body = nil
	}
	return keptEvent{e, spliced}
}

// size is what the event counts against the limits. Replicas must agree on it, so sharing does not lower it.
func (e *keptEvent) size() uint64 { return uint64(len(e.Name) + len(e.Body) + e.spliced.Len()) }

// whole returns the event with its body, which may be in *buffer.
func (e *keptEvent) whole(buffer *[]byte) command.Event {
	event := e.Event
	if e.spliced != nil {
		*buffer = e.spliced.AppendTo((*buffer)[:0])
		event.Body = *buffer
	}
	return event
}

// latestValues has the large values that the events of a snapshot have given to their keys so far.
type latestValues map[string][]byte

// keep returns a copy of an event that was read. Successive changes of a key share the value between them.
func (latest latestValues) keep(e command.Event) keptEvent {
	var c command.Change
	if e.Topic() == command.TopicKeys && len(e.Body) > codec.MinShared && command.Decode(e.Body, &c) == nil {
		previous := latest[e.Name]
		latest[e.Name] = table.Clone(c.Entry.Value)
		if kept := keepChange(e, latest[e.Name], previous); kept.spliced != nil {
			return kept
		}
	}
	e.Body = table.Clone(e.Body)
	return keptEvent{Event: e}
}
