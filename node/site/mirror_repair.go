package site

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lease"
)

var errSourceReplaced = errors.New("the source's state was replaced while it was read")

// repair makes the copy equal to the source's current state, and writes only the differences.
func (m *mirror) repair(ctx context.Context) error {
	d, err := m.compare(ctx)
	if err != nil {
		return err
	}
	if m.cursor.Load().Synced {
		if err := m.markUnsynced(ctx); err != nil {
			return err
		}
	}
	return m.applyRepair(ctx, d.step)
}

// skipAhead repairs the copy after a full store has refused a step, whose values the source may have
// deleted since. If the repair needs no less capacity, it leaves the copy whole and returns the refusal.
func (m *mirror) skipAhead(ctx context.Context, refused step, refusal error) error {
	if !m.maySkip || len(refused.edits) == 0 {
		return refusal
	}
	d, err := m.compare(ctx)
	if err != nil {
		return err
	}
	s, local := d.step, d.local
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

// difference is the step from the copy to the source's current state, and what was seen on the way.
type difference struct {
	step
	local    copySizes
	evidence evidence
}

// compare returns the difference between the copy and the source, or an error if the mirror must not
// apply it. Edits that free capacity come first.
func (m *mirror) compare(ctx context.Context) (*difference, error) {
	c := m.cursor.Load()
	d := &difference{repair: true, local: copySizes{}}
	source, err := m.readSource(ctx, &d.step)
	if err != nil {
		return nil, err
	}
	d.evidence = newEvidence(c, d.era)
	if err := m.checkCopy(ctx, ownChanges{}); err != nil {
		return nil, err
	}
	mayLackExpired := m.expiries != nil && m.damage != intact
	if err := m.restartChecks(ctx); err != nil {
		return nil, err
	}
	if c.Rev != 0 { // the revisions of the deletions since then are unknown
		d.last.Any = d.era.Counter(command.Rev(d.rev))
	}

	for e, err := range m.local.Scan(ctx, m.to) {
		if err != nil {
			return nil, err
		}

		key := e.Key[len(m.to):]
		d.local[key] = len(key) + len(e.Value)
		theirs, exists := source[key]
		if !exists {
			d.evidence.onlyInCopy()
			d.add(edit{key: key, delete: true})
			continue
		}

		equal := bytes.Equal(theirs.Value, e.Value)
		d.evidence.inBoth(key, theirs, equal)
		// A value that shrinks frees capacity, so it goes with the deletions. Other changes follow below.
		if len(theirs.Value) < len(e.Value) {
			d.add(edit{key: key, value: theirs.Value})
			delete(source, key)
		} else if equal && !m.expiries.isStray(key) {
			delete(source, key)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(source)) {
		// The copy of a key may have expired if the key has a lifetime, or had one before its last write.
		mayHaveExpired := m.expiries.has(key) || (mayLackExpired && source[key].Rev > c.Rev)
		if _, copied := d.local[key]; !copied && !mayHaveExpired {
			d.evidence.onlyInSource(source[key])
		}
		d.add(edit{key: key, value: source[key].Value})
	}

	return d, m.admit(ctx, d)
}

// readSource returns the source's keys without their prefix, describes that state in s, and loads its expiries.
func (m *mirror) readSource(ctx context.Context, s *step) (keys map[string]kv.Entry, err error) {
	if s.term, err = m.remote.term(ctx, termRefresh); err != nil {
		return nil, err
	}
	for err = errSourceReplaced; errors.Is(err, errSourceReplaced); {
		keys, err = m.readKeys(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	for key, e := range keys {
		s.last.put(s.era, key, e)
	}

	if err := m.loadExpiries(ctx); err != nil || m.expiries == nil {
		return keys, err
	}
	return keys, m.catchUp(ctx, keys, s)
}

// readKeys returns the source's keys without their prefix, and notes their revision and era in s.
func (m *mirror) readKeys(ctx context.Context, s *step) (map[string]kv.Entry, error) {
	keys := map[string]kv.Entry{}
	for c, err := range m.remote.KV("").Watch(ctx, m.from) { // unlike Scan, it tells the revision
		if err != nil {
			return nil, err
		}
		if c.Kind != kv.Synced {
			keys[strings.TrimPrefix(c.Entry.Key, m.from)] = c.Entry
			continue
		}

		era, now, err := lease.ReadEra(ctx, m.remote.client, m.from)
		if err != nil {
			return nil, err
		}
		if read := command.Rev(c.Rev); era.Follows(read) || now < read {
			return nil, errSourceReplaced
		}
		s.rev, s.era, s.heard = c.Rev, era, time.Now()
		return keys, nil
	}
	return nil, cmp.Or(context.Cause(ctx), errors.New("the source's keys ended early"))
}

// catchUp applies the source's latest changes to its keys. The expiries were read after those, so a
// key that was deleted in between would otherwise be copied without its lifetime.
func (m *mirror) catchUp(ctx context.Context, keys map[string]kv.Entry, s *step) error {
	for first := true; ; first = false {
		q := &command.Query{Kind: command.QueryHistory, Topic: command.TopicKeys, Name: m.from, Rev: command.Rev(s.rev)}
		res, err := m.remote.client.Query(ctx, q)
		if err != nil || (first && res.Code == command.Compacted) { // then another repair follows this one
			return err
		}
		var list command.EventList
		if err := decodeAnswer(res, &list); err != nil {
			return err
		}

		for i := range list.Events {
			e, err := editOf(&list.Events[i], m.from)
			if err != nil {
				return err
			}
			m.expiries.note(e)
			s.last.note(s.era, e)
			if e.delete {
				delete(keys, e.key)
			} else {
				keys[e.key] = kv.Entry{Value: e.value, Rev: e.rev, Created: cmp.Or(keys[e.key].Created, e.rev)}
			}
		}
		if s.rev = kv.Rev(res.Rev); res.N == 0 {
			return nil
		}
	}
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
