package recorder

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	maxLabels     = 100
	maxLabelBytes = 256     // the longest valid name
	overflow      = "other" // replaces every value after the first maxLabels
)

// labels numbers the values of one label. The number of overflow is maxLabels.
type labels struct {
	mu    sync.Mutex // serializes writers; readers use known without it
	known atomic.Pointer[map[string]label]
}

type label struct {
	number int
	text   string
}

// find returns the number of a value and the text that stands for it.
func (l *labels) find(value string) (int, string) {
	if found, ok := l.load()[value]; ok {
		return found.number, found.text
	}
	// Escaping comes before numbering, so that two series never have the same text.
	if len(value) > maxLabelBytes || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
		value = display.Name(value)
	}
	known := l.load()
	if _, ok := known[value]; !ok && value != overflow && len(known) < maxLabels {
		known = l.add(value)
	}
	if found, ok := known[value]; ok {
		return found.number, found.text
	}
	return maxLabels, overflow
}

func (l *labels) load() map[string]label {
	if known := l.known.Load(); known != nil {
		return *known
	}
	return nil
}

// add replaces the map with a copy that has the value, if there is capacity, and returns the map.
func (l *labels) add(value string) map[string]label {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.load()
	if _, ok := old[value]; ok || len(old) == maxLabels {
		return old
	}
	value = strings.Clone(value) // it may be part of a much longer string
	known := map[string]label{value: {len(old), value}}
	maps.Copy(known, old)
	l.known.Store(&known)
	return known
}
