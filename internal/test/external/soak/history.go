package soak

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// History holds the events of all processes. The zero value is empty.
type History struct {
	byKind  map[event.Kind][]event.Event
	pending map[callID]int   // the position in byKind of each call that may still get a result
	offsets map[string]int64 // how much of each file has been read
}

type callID struct {
	proc string
	seq  uint64
}

// add appends e, or replaces the announcement of the same call.
func (h *History) add(e event.Event) {
	if h.byKind == nil {
		h.byKind, h.pending = map[event.Kind][]event.Event{}, map[callID]int{}
	}
	id := callID{e.Proc, e.Seq}
	if i, ok := h.pending[id]; ok {
		h.byKind[e.Kind][i] = e
		delete(h.pending, id)
		return
	}
	if e.Result == event.Unknown {
		h.pending[id] = len(h.byKind[e.Kind])
	}
	h.byKind[e.Kind] = append(h.byKind[e.Kind], e)
}

// Load adds what has been appended to the .jsonl files in dir since the last call.
func (h *History) Load(dir string) error {
	if h.offsets == nil {
		h.offsets = map[string]int64{}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if path := filepath.Join(dir, entry.Name()); filepath.Ext(path) == ".jsonl" {
			if err := h.loadFile(path); err != nil {
				return fmt.Errorf("read the history %s at byte %d: %w", path, h.offsets[path], err)
			}
		}
	}
	return nil
}

func (h *History) loadFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if _, err := f.Seek(h.offsets[path], io.SeekStart); err != nil {
		return err
	}
	for r := bufio.NewReader(f); ; {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil // a partial line is being written, or its process was killed
		}
		var e event.Event
		if err := cmp.Or(err, json.Unmarshal(line, &e)); err != nil {
			return err
		}
		h.add(e)
		h.offsets[path] += int64(len(line))
	}
}

// Latest returns the last successful event of a kind in a process, or the zero Event.
func (h *History) Latest(kind event.Kind, proc string) event.Event {
	for _, e := range slices.Backward(h.byKind[kind]) {
		if e.Proc == proc && e.Result == event.OK {
			return e
		}
	}
	return event.Event{}
}

// all returns the events of the given kinds, ordered by their start.
func (h *History) all(kinds ...event.Kind) (events []event.Event) {
	for _, kind := range kinds {
		events = append(events, h.byKind[kind]...)
	}
	slices.SortFunc(events, func(a, b event.Event) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Seq, b.Seq)) })
	return events
}

// ok is like all, but returns only the events that succeeded.
func (h *History) ok(kinds ...event.Kind) []event.Event { return with(h.all(kinds...), event.OK) }

// complete reports whether the final state was recorded. Without it, nothing can be called lost.
func (h *History) complete() bool {
	return len(h.byKind[event.Failure]) == 0 &&
		slices.ContainsFunc(h.byKind[event.Done], func(e event.Event) bool { return e.Key == string(event.Final) })
}

// with returns the events that have one of the results.
func with(events []event.Event, results ...event.Result) []event.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e event.Event) bool { return !slices.Contains(results, e.Result) })
}

// group splits events by a field, and keeps their order.
func group[K comparable](events []event.Event, field func(event.Event) K) map[K][]event.Event {
	groups := map[K][]event.Event{}
	for _, e := range events {
		groups[field(e)] = append(groups[field(e)], e)
	}
	return groups
}

// sorted returns events in the order of a field.
func sorted[K cmp.Ordered](events []event.Event, field func(event.Event) K) []event.Event {
	return slices.SortedStableFunc(slices.Values(events), func(a, b event.Event) int { return cmp.Compare(field(a), field(b)) })
}

func byKey(e event.Event) string        { return e.Key }
func byID(e event.Event) string         { return e.ID }
func byValue(e event.Event) string      { return e.Value }
func byProc(e event.Event) string       { return e.Proc }
func byN(e event.Event) int64           { return e.N }
func byToken(e event.Event) uint64      { return e.Token }
func byEnd(e event.Event) time.Duration { return e.End }
