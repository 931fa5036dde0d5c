package site

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// repair makes the copy equal to the source's current state, and writes only the differences.
func (m *mirror) repair(ctx context.Context) error {
	s, _, err := m.compare(ctx)
	if err != nil {
		return err
	}
	return m.applyRepair(ctx, s)
}

// skipAhead repairs the copy after a full store has refused a step, whose values the source may have
// deleted since. If the repair needs no less capacity, it leaves the copy whole and returns the refusal.
func (m *mirror) skipAhead(ctx context.Context, refused step, refusal error) error {
	if !m.maySkip || len(refused.edits) == 0 {
		return refusal
	}
	s, local, err := m.compare(ctx)
	if err != nil {
		return err
	}
	keys, size := local.growth(s.edits)
	if refusedKeys, refusedSize := local.growth(refused.edits); keys >= refusedKeys && size >= refusedSize {
		return refusal
	}
	// The repair may not fit either. As one command, it then leaves the copy whole.
	if size > 0 && s.bytes <= refused.bytes && m.fitsWithCursor(len(s.edits), s.bytes) {
		s.repair = false
	}
	return m.applyRepair(ctx, s)
}

func (m *mirror) applyRepair(ctx context.Context, s step) error {
	if err := m.apply(ctx, s); err != nil {
		return err
	}
	m.log.Info("a mirror is in sync", "rev", s.rev, "changed_keys", len(s.edits))
	return nil
}

// compare returns the step from the copy to the source's current state. Edits that free capacity come first.
func (m *mirror) compare(ctx context.Context) (step, copySizes, error) {
	s, source, local := step{repair: true}, map[string][]byte{}, copySizes{}
	for c, err := range m.remote.KV("").Watch(ctx, m.from) { // unlike Scan, it tells the revision
		if err != nil {
			return s, nil, err
		}
		if c.Kind == kv.Synced {
			s.rev, s.heard = c.Rev, time.Now()
			break
		}
		source[strings.TrimPrefix(c.Entry.Key, m.from)] = c.Entry.Value
	}
	for e, err := range m.local.Scan(ctx, m.to) {
		if err != nil {
			return s, nil, err
		}
		key := e.Key[len(m.to):]
		local[key] = len(key) + len(e.Value)
		if value, exists := source[key]; !exists || len(value) < len(e.Value) {
			s.add(edit{key: key, value: value, delete: !exists})
			delete(source, key)
		} else if bytes.Equal(value, e.Value) {
			delete(source, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(source)) {
		s.add(edit{key: key, value: source[key]})
	}
	return s, local, nil
}

// copySizes has the bytes of each key of a copy, including its value.
type copySizes map[string]int

// growth returns the keys and bytes that edits would add to the copy. Both can be negative.
func (c copySizes) growth(edits []edit) (keys, size int) {
	last := map[string]edit{}
	for _, e := range edits {
		last[e.key] = e
	}
	for key, e := range last {
		if old, exists := c[key]; exists {
			keys, size = keys-1, size-old
		}
		if !e.delete {
			keys, size = keys+1, size+len(key)+len(e.value)
		}
	}
	return keys, size
}
