package wire

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// RewriteError says that a program has changed or moved a part of a value, and that it is uncertain where a field of
// that part belongs now, which the program's type lacks. The elements of a list have no identity.
type RewriteError struct {
	Field string // one of [UnknownFields]
}

func (e *RewriteError) Error() string {
	return fmt.Sprintf("an element was changed, moved or replaced that has the field %s, which this program's type lacks, so that "+
		`field would be lost: use a type that has it, or declare it with msgpack:"-" to erase it`, quoteKey(e.Field))
}

// KeepUnknown returns next with the fields of stored that t lacks, because another version of the program needs them.
// next is the result of [MarshalValue] for a t that was decoded from stored and then changed. A field that t declares
// with msgpack:"-" is erased. The error is a [*RewriteError], or says that the result is too large.
func KeepUnknown(stored, next []byte, t reflect.Type, limit int) ([]byte, error) {
	before, err := parse(stored)
	if err != nil || markedJSON(stored) { // its reader has refused unknown keys
		return next, nil
	}
	l := layoutOf(t)
	was := translate(before, l, forRewriting)
	if was.unknown == "" {
		return next, nil
	}
	if err := was.convertForms(valueTypeOf(t)); err != nil {
		return nil, err
	}

	after, err := parse(next)
	if err != nil {
		return nil, err
	}
	seen, err := reencode(was.body, t)
	if err != nil {
		return nil, err
	}
	now := translate(after, nil, forZones)

	m := merger{identities: was.identities, zoneAt: map[*byte]zone{}, firstStruct: -1}
	m.displaced, m.removed = map[string]*departure{}, map[*layout]*departure{}
	m.locateZones(was)
	m.locateZones(now)
	m.merge(versions{was.body, seen, now.body}, l, "", "")
	m.refuseMoves(seen, next, l)
	switch {
	case m.uncertain != "":
		return nil, &RewriteError{Field: m.uncertain}
	case m.firstStruct < 0:
		return next, nil
	}
	return m.result(limit)
}

// reencode returns what a t has of b.
func reencode(b []byte, t reflect.Type) ([]byte, error) {
	v := reflect.New(t).Interface()
	if err := Unmarshal(b, v); err != nil {
		return nil, err
	}
	b, err := Marshal(v)
	if err != nil {
		return nil, err
	}
	return b, Check(b, MaxElements)
}

// versions are the encodings of one part of a value. Each is nil if it lacks that part.
type versions struct {
	stored []byte
	seen   []byte // what the program has seen of it
	next   []byte
}

type merger struct {
	identities map[fieldKey]string // of the unknown fields whose notes are still to be written
	zoneAt     map[*byte]zone      // by the first byte of a timestamp

	out         []byte
	zones       zones
	firstStruct int // the offset of one that was merged, or -1

	displaced map[string]*departure  // structs that were changed or removed, by what the program has seen of them
	removed   map[*layout]*departure // by their type
	uncertain string                 // a field
}

// departure counts structs that are not where they were. Structs of their kind that appear add to it too.
type departure struct {
	count int
	field string // with unknown data in one of them, if any
}

func depart[K comparable](all map[K]*departure, kind K, field string) {
	if all[kind] == nil {
		all[kind] = &departure{}
	}
	all[kind].count++
	all[kind].field = max(all[kind].field, field)
}

func (m *merger) locateZones(t translation) {
	all := parseZones(t.zones)
	for c := (cursor{rest: t.body}); len(all) > 0 && len(c.rest) > 0; {
		if token, _ := c.next(); hasZone(token) {
			m.zoneAt[&token[0]] = all.of(c.times - 1)
		}
	}
}

// copy appends parts of the stored or the next value.
func (m *merger) copy(parts ...[]byte) {
	for _, part := range parts {
		m.out = append(m.out, part...)
		for c := (cursor{rest: part}); len(c.rest) > 0; {
			if token, _ := c.next(); hasZone(token) {
				z, found := m.zoneAt[&token[0]]
				if !found {
					z = noZone
				}
				m.zones = append(m.zones, z)
			}
		}
	}
}

func (m *merger) result(limit int) ([]byte, error) {
	p, err := parse(m.out)
	if err != nil {
		return nil, err
	}
	var a annotation
	if note := m.zones.note(); note != "" {
		a.add(m.firstStruct, []string{note})
	}

	b, err := a.apply(p.body, p.room)
	if err == nil && len(b) > limit {
		return nil, &SizeError{Size: len(b), Exact: true}
	}
	return b, err
}

// merge appends the next version of a part. prefix begins the names of its fields.
func (m *merger) merge(v versions, l *layout, at scope, prefix string) {
	switch {
	case v.stored == nil || v.seen == nil || !hasUnknownField(v.stored, l):
		m.copy(v.next)
	case isMap(v.stored[0]) && isMap(v.next[0]) && l.isStruct():
		m.mergeStruct(v, l, at, prefix)
	case isMap(v.stored[0]) && isMap(v.next[0]):
		m.mergeMap(v, l, at, prefix)
	case isArray(v.stored[0]) && isArray(v.next[0]):
		m.mergeList(v, l, at, prefix)
	default:
		m.remove(v, l, prefix)
		m.copy(v.next)
	}
}

func (m *merger) mergeStruct(v versions, l *layout, at scope, prefix string) {
	if seen := Canonical(v.seen); !bytes.Equal(seen, Canonical(v.next)) {
		depart(m.displaced, string(seen), unknownData(v.stored, l, prefix))
	}

	stored, seen, next := byField(v.stored, l), byField(v.seen, l), byField(v.next, l)
	entries := elementsOf(v.next, isMap)
	var notes []string
	var kept [][]byte
	for entry := range slices.Chunk(elementsOf(v.stored, isMap), 2) {
		key := fieldKey{at, string(content(entry[0]))}
		switch f := l.byKey[key.key]; {
		case f == nil && !l.erased[key.key]:
			kept = append(kept, entry...)
			if id, noted := m.identities[key]; noted {
				notes = append(notes, noteOfName(key.key, id))
				delete(m.identities, key)
			}

		case f == nil || next[f] != nil:

		case f.omitted && f.Type.Kind() == reflect.Struct && hasUnknownField(entry[1], f.layout): // only its known fields are empty
			empty := []byte{msgpcode.FixedMapLow}
			entries = append(entries, entry[0], empty)
			if seen[f] == nil {
				seen[f] = empty
			}

		default:
			m.remove(versions{stored: entry[1], seen: seen[f]}, f.layout, prefix+string(f.scope)+".")
		}
	}

	if m.firstStruct < 0 {
		m.firstStruct = len(m.out)
	}
	m.out = append(m.out, notedHead((len(entries)+len(kept))/2, notes)...)
	for entry := range slices.Chunk(entries, 2) {
		m.copy(entry[0])
		if f := l.field(entry[0], 0); f != nil {
			m.merge(versions{stored[f], seen[f], entry[1]}, f.layout, f.scope, prefix+string(f.scope)+".")
		} else {
			m.copy(entry[1])
		}
	}
	m.copy(kept...)
}

// unknownData returns the path of a field of b that l lacks and that is not zero, or "".
func unknownData(b []byte, l *layout, prefix string) string {
	if field := firstUnknownData(b, l); field != "" {
		return prefix + field
	}
	return ""
}

func byField(b []byte, l *layout) map[*field][]byte {
	values := map[*field][]byte{}
	for entry := range slices.Chunk(elementsOf(b, isMap), 2) {
		values[l.field(entry[0], 0)] = entry[1]
	}
	return values
}

func byKey(b []byte) map[string][]byte {
	values := map[string][]byte{}
	for entry := range slices.Chunk(elementsOf(b, isMap), 2) {
		values[string(entry[0])] = entry[1]
	}
	return values
}

func (m *merger) mergeMap(v versions, l *layout, at scope, prefix string) {
	stored, seen, entries := byKey(v.stored), byKey(v.seen), elementsOf(v.next, isMap)
	m.out = appendMapHead(m.out, len(entries)/2)
	for entry := range slices.Chunk(entries, 2) {
		key := string(entry[0])
		m.copy(entry[0])
		m.merge(versions{stored[key], seen[key], entry[1]}, l.elem, at, prefix)
		delete(stored, key)
	}

	for key, value := range stored {
		m.remove(versions{stored: value, seen: seen[key]}, l.elem, prefix)
	}
}

func (m *merger) mergeList(v versions, l *layout, at scope, prefix string) {
	stored, seen, next := elementsOf(v.stored, isArray), elementsOf(v.seen, isArray), elementsOf(v.next, isArray)
	seen = seen[:min(len(seen), len(stored))]

	origins := make([]int, len(next))
	if l.kind == reflect.Slice {
		origins = m.pair(stored, seen, next, l.elem, prefix)
	} else { // the places of an array are like fields
		for i := range origins {
			origins[i] = i
		}
	}

	head, _ := (&cursor{rest: v.next}).next()
	m.out = append(m.out, head...)
	for i, j := range origins {
		if j >= 0 && j < len(seen) {
			m.merge(versions{stored[j], seen[j], next[i]}, l.item(i), at.ofItem(l, i), prefix)
		} else {
			m.copy(next[i])
		}
	}
}

// pair returns for each element of next the index of the one that it was, or -1. Only an unchanged element is known to
// be the same. If some are gone and others are new, they may have been changed or replaced, and a change may have made
// one look like another. Then an element with unknown data must be where it was.
func (m *merger) pair(stored, seen, next [][]byte, l *layout, prefix string) (origins []int) {
	alike := map[string][]int{}
	for j, element := range seen {
		key := string(Canonical(element))
		alike[key] = append(alike[key], j)
	}

	paired, places := map[string]int{}, slices.Repeat([]int{-1}, len(seen))
	for i, element := range next {
		key, j := string(Canonical(element)), -1
		if paired[key] < len(alike[key]) {
			j = alike[key][paired[key]]
			places[j] = i
			paired[key]++
		}
		origins = append(origins, j)
	}

	changed := slices.Contains(origins, -1) && slices.Contains(places, -1)
	for key, group := range alike {
		differs := func(j int) bool { return !bytes.Equal(Canonical(stored[j]), Canonical(stored[group[0]])) }
		someRemain := paired[key] > 0 && paired[key] < len(group)
		whichRemain := someRemain && slices.ContainsFunc(group, differs)
		for _, j := range group {
			if field := firstUnknownData(stored[j], l); field != "" && (whichRemain || (changed && places[j] != j)) {
				m.refuse(prefix + field)
			}
			if places[j] < 0 {
				m.remove(versions{stored: stored[j], seen: seen[j]}, l, prefix)
			}
		}
	}
	return origins
}

// refuse keeps the least of the fields, so that the error does not depend on the order of maps.
func (m *merger) refuse(field string) {
	if m.uncertain == "" || field < m.uncertain {
		m.uncertain = field
	}
}

// remove records the structs of a part that the program has taken from its place.
func (m *merger) remove(v versions, l *layout, prefix string) {
	switch {
	case l == nil || v.stored == nil || v.seen == nil || !isContainer(v.seen[0]):

	case l.isStruct():
		field := unknownData(v.stored, l, prefix)
		depart(m.displaced, string(Canonical(v.seen)), field)
		depart(m.removed, l, field)
		stored, seen := byField(v.stored, l), byField(v.seen, l)
		for _, f := range l.fields {
			m.remove(versions{stored: stored[f], seen: seen[f]}, f.layout, prefix+string(f.scope)+".")
		}

	case l.kind == reflect.Map:
		seen := byKey(v.seen)
		for key, value := range byKey(v.stored) {
			m.remove(versions{stored: value, seen: seen[key]}, l.elem, prefix)
		}

	default:
		stored, seen := elementsOf(v.stored, isArray), elementsOf(v.seen, isArray)
		for i := range min(len(stored), len(seen)) {
			m.remove(versions{stored: stored[i], seen: seen[i]}, l.elem, prefix)
		}
	}
}

// refuseMoves refuses a rewrite in which a struct with unknown data may have moved: it has left its place and an equal
// one has appeared elsewhere, or it was removed and any of its type has appeared.
func (m *merger) refuseMoves(seen, next []byte, l *layout) {
	m.countStructs(&cursor{rest: Canonical(seen)}, l, -1)
	m.countStructs(&cursor{rest: Canonical(next)}, l, 1)
	for _, d := range slices.Concat(slices.Collect(maps.Values(m.displaced)), slices.Collect(maps.Values(m.removed))) {
		if d.field != "" && d.count > 0 {
			m.refuse(d.field)
		}
	}
}

// countStructs steps over a value, and adds step to the departures for each struct of their kind.
func (m *merger) countStructs(c *cursor, l *layout, step int) {
	from := c.rest
	head, values := c.next()
	if isMap(head[0]) {
		for range values / 2 {
			m.countStructs(c, l.under(c.take()), step)
		}
	} else {
		for i := range values {
			m.countStructs(c, l.item(i), step)
		}
	}

	if l.isStruct() && isContainer(head[0]) {
		for _, d := range []*departure{m.removed[l], m.displaced[string(from[:len(from)-len(c.rest)])]} {
			if d != nil {
				d.count += step
			}
		}
	}
}
