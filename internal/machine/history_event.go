package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// latestValues has the large values that the events of a snapshot have given to their keys so far.
type latestValues map[string][]byte

// keep returns a copy of an event that was read. Successive changes of a key share the value between them.
func (latest latestValues) keep(e command.Event) command.Event {
	var c command.Change
	if e.Topic() == command.TopicKeys && len(e.Body) > codec.MinShared && command.Decode(e.Body, &c) == nil {
		previous := latest[e.Name]
		latest[e.Name] = table.Clone(c.Entry.Value)
		if e.Spliced = codec.Splice(e.Body, latest[e.Name], previous); e.Spliced != nil {
			e.Body = nil
			return e
		}
	}
	e.Body = table.Clone(e.Body)
	return e
}
