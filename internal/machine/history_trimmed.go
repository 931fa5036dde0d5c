package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/changeindex"
)

// trimmed summarises the events that the history has dropped, so that a watcher can resume from
// below the floor if none of them was for it. The summary is bounded. It may report a change where
// there was none, and never the reverse.
type trimmed struct {
	since     command.Rev // every dropped event above this revision is in the summary
	keys      changeindex.Index
	elections changeindex.Index
}

func (t *trimmed) add(e *command.Event) {
	if e.Topic() == command.TopicKeys {
		t.keys.Add(e.Name, e.Rev)
	} else {
		t.elections.Add(e.Name, e.Rev)
	}
}

// quiet reports whether it is certain that no dropped event after rev matches the topic and name.
// A nil summary is certain of nothing.
func (t *trimmed) quiet(topic command.Topic, name string, rev command.Rev) bool {
	switch {
	case t == nil || rev < t.since:
		return false
	case topic == command.TopicKeys:
		return !t.keys.Changed(name, true, rev)
	}
	return !t.elections.Changed(name, false, rev)
}

func (t *trimmed) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&t.since))
	t.keys.Fields(k)
	t.elections.Fields(k)
}

// summariseHistory is the migration that starts the summary.
func summariseHistory(m *Machine, _ uint64, _ int64) {
	m.history.trimmed = &trimmed{since: m.history.floor}
}

// skipSummary drops the n oldest events without adding them to the summary, if that would take too long.
func (h *history) skipSummary(a *apply, n uint64) {
	const slices = 16
	if a.Allowed == 0 || n <= slices*uint64(h.limit.BatchSize()) {
		return
	}
	for h.trimmed = nil; n > 0; n-- {
		h.forgetOldest()
	}
	h.trimmed = &trimmed{since: h.floor}
}
