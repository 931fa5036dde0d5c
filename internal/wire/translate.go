package wire

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// purpose says what a translation does with the notes and the keys of a value.
type purpose uint8

const (
	forDecoding  purpose = iota // follows renamed fields, and removes the notes that the decoder would not skip
	forMatching                 // the same, but only from a Go name
	forRewriting                // follows renamed fields, and removes all notes but those inside unknown fields
	forPrinting                 // removes all notes
	forDigests                  // the same, and gives absent fields their usual keys
	forZones                    // removes only the note of the zones
)

// translation is a stored value as a type sees it. Its timestamps are those of the stored value, in the same order.
type translation struct {
	body       []byte
	zones      string              // the note
	identities map[fieldKey]string // from the notes, as far as they were needed
	reordered  bool                // the fields are not in the order of the type

	unknown string // the first key that the type lacks

	// An outermost struct has keys, but none of the type's.
	otherType bool // although the type has a field that is never omitted
	otherData bool // and one of them is not zero
}

type fieldKey struct {
	at  scope
	key string
}

type nameAt struct {
	at   scope
	note []byte
}

type translator struct {
	cursor // whose count of times is not kept
	translation
	purpose purpose
	edits   []edit
	unread  []nameAt // notes that are not in identities yet
}

func translate(p parsed, l *layout, why purpose) translation {
	t := translator{rest: p.body, body: p.body, purpose: why}
	if strings.HasPrefix(p.trailer, zonesNote) {
		t.zones = p.trailer
	}
	t.visit(l, "", true)
	t.body = edited(p.body, 0, len(p.body), t.edits)
	return t.translation
}

func (t *translator) offset() int { return len(t.body) - len(t.rest) }

func (t *translator) visit(l *layout, at scope, outermost bool) {
	from := t.offset()
	head, values := t.next()
	if values == 0 {
		return
	}
	if !isMap(head[0]) {
		for i := range values {
			if !t.skipScalar() {
				t.visit(l.item(i), at.ofItem(l, i), outermost && !l.isStruct())
			}
		}
		return
	}

	m := openMap{layout: l, at: at, entries: t.cursor, count: values / 2, outermost: outermost}
	for left := t.skipPlain(&m, m.count); left > 0; left = t.skipPlain(&m, left-1) {
		t.visitEntry(&m)
	}

	if m.removed > 0 {
		t.edits = append(t.edits, edit{from, from + len(head), appendMapHead(nil, m.count-m.removed)})
	}
	if outermost && l.isStruct() && len(l.fields) > 0 && !m.shared && m.count > m.notes {
		t.otherType, t.otherData = t.otherType || l.mandatory, t.otherData || m.hasData
	}
}

// openMap is a struct or a Go map whose entries are being visited.
type openMap struct {
	layout    *layout
	at        scope
	entries   cursor
	count     int
	outermost bool

	notes, removed int
	next           int      // the number of the field that is expected
	filled         []*field // by other keys
	shared         bool     // the type has one of the keys
	hasData        bool     // under another key
}

// skipPlain steps over the entries for which visitEntry would do nothing else, as for most: an expected key with a
// scalar. It returns how many entries are left then.
func (t *translator) skipPlain(m *openMap, left int) int {
	b, at, isStruct := t.rest, 0, m.layout.isStruct()
	for ; left > 0; left-- {
		value := at + int(scalarSizes[b[at]])
		if value == at {
			break
		}
		size := shortSize(b[value:])
		if size == 0 {
			break
		}
		if isStruct {
			if m.next >= len(m.layout.fields) || m.layout.fields[m.next].key != string(b[at:value]) {
				break
			}
			m.next, m.shared = m.next+1, true
		}
		at = value + size
	}
	t.rest = b[at:]
	return left
}

// shortSize is [scalarSizes] for the value at b, and also knows the usual strings and times.
func shortSize(b []byte) int {
	switch b[0] {
	case msgpcode.Str8, msgpcode.Bin8:
		return 2 + int(b[1])
	case msgpcode.FixExt4:
		return 2 + 4
	case msgpcode.FixExt8:
		return 2 + 8
	}
	return int(scalarSizes[b[0]])
}

// visitEntry steps over a key and its value.
func (t *translator) visitEntry(m *openMap) {
	var key []byte
	var f *field
	if m.layout.isStruct() {
		key, f = t.takeKey(m.layout, m.next)
	} else {
		key = t.take()
	}

	switch {
	case hasNoteForm(key, t.rest):
		t.skip(1)
		t.visitNote(m, t.offset()-1-len(key), content(key))
	case f != nil:
		t.reordered = t.reordered || f.number < m.next || f.number >= len(m.layout.fields)
		m.shared, m.next = true, f.number+1
		if f.raw {
			t.skip(1)
		} else if !t.skipScalar() {
			t.visit(f.layout, f.scope, f.outermost)
		}
	case m.layout.isStruct():
		t.visitUnknown(m, key)
	case !t.skipScalar():
		t.visit(m.layout.item(0), m.at, m.outermost)
	}
}

// visitUnknown steps over the value of a key that the struct lacks.
func (t *translator) visitUnknown(m *openMap, key []byte) {
	erased := m.layout.erased[string(content(key))]
	if !erased && t.followRename(m, key) {
		m.shared, t.reordered = true, true
		return
	}

	m.shared = m.shared || erased
	m.hasData = m.hasData || (m.outermost && !m.shared && !looksZero(t.rest))
	if t.unknown == "" {
		t.unknown = cmp.Or(string(content(key)), " ")
	}
	outer := t.purpose
	t.purpose = forZones
	t.visit(nil, m.at, false)
	t.purpose = outer
}

// visitNote handles the entry before the cursor, whose key has the form of a note.
func (t *translator) visitNote(m *openMap, from int, text []byte) {
	skipped := m.layout.isStruct() && (t.purpose == forDecoding || t.purpose == forMatching) // by the decoder
	remove := t.purpose != forZones

	switch {
	case startsWith(text, zonesNote):
		m.notes++
		t.zones, remove = cmp.Or(t.zones, string(text)), !skipped // a later one is part of a raw message

	case startsWith(text, nameNote):
		m.notes++
		remove = remove && !skipped
		if m.layout.isStruct() {
			t.unread = append(t.unread, nameAt{m.at, text[len(nameNote):]})
		}

	case t.purpose == forDigests:
		t.edits = append(t.edits, edit{from, t.offset() - 1, appendString(nil, string(text))})
		return

	default: // an absent field, for which the decoder would allocate the embedded struct
		m.shared = m.shared || (m.layout.isStruct() && m.layout.byKey[string(text)] != nil)
	}

	if remove {
		m.removed++
		t.edits = append(t.edits, edit{from: from, to: t.offset()})
	}
}

// followRename gives the value at the cursor to the field that has the identity of its key, and steps over it. It does
// nothing if there is no such field, or if that is given too, or cannot hold the value.
func (t *translator) followRename(m *openMap, key []byte) bool {
	t.readNames()
	var folded [64]byte
	f := m.layout.byIdentity[string(appendFolded(folded[:0], string(content(key))))]
	if id, noted := t.identities[fieldKey{m.at, string(content(key))}]; noted {
		f = m.layout.byIdentity[id]
	}
	if f == nil || m.has(f) || (t.purpose == forMatching && !isGoName(content(key))) {
		return false
	}

	before, start := *t, t.offset()
	t.visit(f.layout, f.scope, f.outermost)
	if Unmarshal(edited(t.body, start, t.offset(), t.edits[len(before.edits):]), reflect.New(f.Type).Interface()) != nil {
		*t = before
		return false
	}

	m.filled = append(m.filled, f)
	t.edits = append(t.edits, edit{start - len(key), start, []byte(f.key)})
	return true
}

// isGoName reports whether key can be the name of an exported field. Any other was written for encoding/json.
func isGoName(key []byte) bool {
	first, _ := utf8.DecodeRune(key)
	return unicode.IsUpper(first)
}

func (t *translator) readNames() {
	for _, name := range t.unread {
		if t.identities == nil {
			t.identities = map[fieldKey]string{}
		}
		key, id, _ := strings.Cut(string(name.note), "=")
		t.identities[fieldKey{name.at, key}] = id
	}
	t.unread = nil
}

// has reports whether the struct has a value for f.
func (m *openMap) has(f *field) bool {
	if slices.Contains(m.filled, f) {
		return true
	}

	c := m.entries
	for i := range m.count {
		if m.layout.field(c.take(), i) == f {
			return true
		}
		c.skip(1)
	}
	return false
}
