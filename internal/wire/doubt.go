package wire

import (
	"encoding/json"
	"reflect"
	"slices"
	"time"
)

// DoubtKind is a way in which a payload may have been read otherwise than its writer meant.
type DoubtKind uint8

// The kinds of doubt.
const (
	NoDoubt       DoubtKind = iota
	MethodSkipped           // JSON was read in Go notation, without an UnmarshalJSON method
	HiddenSet               // JSON has set a field with the tag json:"-"
	NoSharedField           // a Go payload has fields, but none of the reader's
)

// Doubt is the first such finding in a payload. Its names come from the reader's type, never from the payload.
type Doubt struct {
	Kind  DoubtKind
	Field string // the path of Go names, or "" for the whole value
}

// noteMethod records that a t was read without its UnmarshalJSON method, if it has one. Times and raw messages
// do not count, because their methods neither convert nor restrict a value.
func (d *Doubt) noteMethod(t reflect.Type) {
	harmless := t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[json.RawMessage]()
	if d.Kind == NoDoubt && !harmless && hasUnmarshalJSON(t) && !takesTextForm(t) {
		d.Kind = MethodSkipped
	}
}

// noteField follows the reading of the field f of a struct, whose value has the msgpack encoding b. before is d from
// before that. l may be nil.
func (d *Doubt) noteField(before Doubt, l *structLayout, f reflect.StructField, b []byte) {
	// A Go payload that is passed on has every field, so an empty one means nothing.
	if d.Kind == NoDoubt && l != nil && l.hidden[name(f)] && !isEmpty(b, f.Type) {
		d.Kind = HiddenSet
	}
	d.locate(before, f)
}

func isEmpty(b []byte, t reflect.Type) bool {
	v := reflect.New(t)
	if Unmarshal(b, v.Interface()) != nil {
		return false
	}
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		return v.Elem().Len() == 0
	}
	return v.Elem().IsZero()
}

// locate puts the name of f in front of the path, if the doubt has arisen since before.
func (d *Doubt) locate(before Doubt, f reflect.StructField) {
	switch {
	case d.Kind == before.Kind:
	case d.Field == "":
		d.Field = f.Name
	default:
		d.Field = f.Name + "." + d.Field
	}
}

// sharesNoField reports whether the Go payload b, which was decoded into v, has only keys that v lacks. Such a payload
// leaves v empty, so any other costs one comparison.
func sharesNoField(b []byte, v reflect.Value) bool {
	for i := 0; i < MaxDepth && v.Kind() == reflect.Pointer; i++ {
		v = v.Elem()
	}
	if !isMap(b[0]) || v.Kind() != reflect.Struct || !v.IsZero() || way(v.Type(), 1) >= 0 {
		return false
	}

	layout := layoutOf(v.Type())
	if layout == nil || len(layout.fields) == 0 {
		return false
	}

	w := walk{rest: b, budget: MaxElements}
	if _, n := w.next(); n == 0 {
		return false
	}
	if first, _ := w.next(); layout.fields[string(content(first))].Type != nil { // as in nearly every payload
		return false
	}

	items := new(adapter).open(b)
	for entry := range slices.Chunk(items, 2) {
		key := string(content(entry[0]))
		if _, known := layout.fields[key]; known {
			return false
		}
		// An alias, or an embedded struct that is given as a whole.
		if slices.ContainsFunc(allFields(v.Type(), nil, false), func(f reflect.StructField) bool { return isCalled(f, key) }) {
			return false
		}
	}

	return true
}

// WrittenAsJSON reports whether b has the text form or the mark of the converted form.
func WrittenAsJSON(b []byte) bool {
	_, isText := JSONText(b)
	return isText || markedJSON(b)
}
