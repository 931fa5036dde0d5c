package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Notes add to a program's value what msgpack cannot express. A note is a string with a length of 32 bits, which
// Marshal never writes for so short a string. It is the key of an entry with a nil value, at the beginning of a struct,
// where every decoder skips it. A value without any struct is followed by its note, the trailer.
//
// The key of a field has the same form if the field is absent, because the pointer that embeds it is nil.
//
// Digests, searches and printing leave notes out.
const (
	nameNote  = "$json:"  // see names.go
	zonesNote = "$zones:" // see zones.go
	exactNote = "$exact"  // only as a trailer: encoding/json has written the value
)

const noteHead = 5

func appendNote(b []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint32(append(b, msgpcode.Str32), uint32(len(text))), text...)
}

// hasNoteForm reports whether an encoded key, which rest follows, is a note or the key of an absent field.
func hasNoteForm(key, rest []byte) bool {
	return key[0] == msgpcode.Str32 && rest[0] == msgpcode.Nil && (len(key) <= noteHead+math.MaxUint16 || startsWith(key[noteHead:], zonesNote))
}

// parsed is a value that has passed [Check].
type parsed struct {
	body    []byte
	trailer string

	integers span
	times    int // see [hasZone]
	room     int // for further elements
}

func parse(b []byte) (parsed, error) {
	w := walk{rest: b, budget: MaxElements}
	if err := w.skipValue(); err != nil {
		return parsed{}, err
	}

	p := parsed{body: b[:len(b)-len(w.rest)], integers: w.integers, times: w.times, room: int(w.budget)}
	if p.trailer = trailerOf(w.rest); p.trailer != "" {
		return p, nil
	}
	return p, w.end()
}

// trailerOf returns the text of b if that is a trailer, and otherwise "".
func trailerOf(b []byte) string {
	if len(b) <= noteHead || b[0] != msgpcode.Str32 || int64(binary.BigEndian.Uint32(b[1:])) != int64(len(b)-noteHead) {
		return ""
	}
	if text := string(b[noteHead:]); text == exactNote || strings.HasPrefix(text, zonesNote) {
		return text
	}
	return ""
}

// annotation collects the notes of a value.
type annotation struct {
	structs []notedStruct
	absent  []int // the offsets of keys
	trailer string
}

type notedStruct struct {
	offset int // of its head
	notes  []string
}

func (a *annotation) add(offset int, notes []string) {
	for i, s := range a.structs {
		if s.offset == offset {
			a.structs[i].notes = slices.Concat(s.notes, notes)
			return
		}
	}
	a.structs = append(a.structs, notedStruct{offset, notes})
}

// annotate returns a copy of p, the encoding of v, with its notes.
func annotate(p parsed, v reflect.Value, t *valueType, withTrailer bool) ([]byte, error) {
	var a annotation
	if t.noted {
		a.addNames(p.body, t.layout)
	}
	if p.times > 0 || t.embedsPointer {
		a.addFromValue(p, v, t)
	}

	if !withTrailer {
		a.trailer = ""
	}
	if a.isEmpty() {
		return bytes.Clone(p.body), nil
	}
	return a.apply(p.body, p.room)
}

func (a *annotation) isEmpty() bool { return a.structs == nil && a.absent == nil && a.trailer == "" }

// apply returns b with the notes, which may add room elements.
func (a *annotation) apply(b []byte, room int) ([]byte, error) {
	edits := make([]edit, 0, 4)
	for _, s := range a.structs {
		if room -= 2 * len(s.notes); room < 0 {
			return nil, fmt.Errorf("with its zones and tags it has more than %d elements: %w", MaxElements, ErrTooLarge)
		}
		head, values := (&cursor{rest: b[s.offset:]}).next()
		edits = append(edits, edit{s.offset, s.offset + len(head), notedHead(values/2, s.notes)})
	}

	for _, offset := range a.absent {
		key, _ := (&cursor{rest: b[offset:]}).next()
		edits = append(edits, edit{offset, offset + len(key), appendNote(nil, string(content(key)))})
	}
	if a.trailer != "" {
		edits = append(edits, edit{len(b), len(b), appendNote(nil, a.trailer)})
	}
	return edited(b, 0, len(b), edits), nil
}

// notedHead returns what precedes the other entries of a struct with notes.
func notedHead(entries int, notes []string) []byte {
	b := appendMapHead(make([]byte, 0, 64), entries+len(notes))
	for _, note := range notes {
		b = append(appendNote(b, note), msgpcode.Nil)
	}
	return b
}

// Plain returns a value without its notes, which is what [Marshal] writes. Anything else is returned as it is.
func Plain(b []byte) []byte {
	if !bytes.Contains(b, []byte{msgpcode.Str32, 0}) {
		return b
	}
	p, err := parse(b)
	if err != nil {
		return b
	}
	return translate(p, nil, forDigests).body
}
