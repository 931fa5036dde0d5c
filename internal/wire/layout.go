package wire

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

var timeType = reflect.TypeFor[time.Time]()

// layout says how msgpack stores the parts of a struct, a map, a slice or an array. It is nil for any other type, and
// for one with a codec of its own.
type layout struct {
	kind      reflect.Kind
	key, elem *layout

	fields     []*field          // in the order of the encoding
	timed      []*field          // those that hold times outside interfaces
	byKey      map[string]*field // also by alias, and the embedded structs as a whole
	byIdentity map[string]*field // nil for an identity that two fields share
	erased     map[string]bool   // the keys of fields with msgpack:"-"
	asArray    bool              // the struct is a list of its fields
	mandatory  bool              // a field is never omitted

	notes, notedKeys []string // see names.go
}

// field is a field of a struct, or of one that it embeds.
type field struct {
	reflect.StructField
	layout *layout
	key    string // encoded
	scope  scope  // of the notes in its value
	number int    // among the keys of its struct

	omitted   bool // if it is empty, or behind a nil pointer
	raw       bool // it is a msgpack.RawMessage, whose notes are its own
	outermost bool // it holds the program's value in a record of this module; see [ErrOtherType]
}

var layouts memo[*layout]

func layoutOf(t reflect.Type) *layout {
	return layouts.of(t, func(t reflect.Type) *layout { return layoutBuilder{}.of(t) })
}

// layoutBuilder has the layouts that were begun, because a type may contain itself.
type layoutBuilder map[reflect.Type]*layout

func (seen layoutBuilder) of(t reflect.Type) *layout {
	t = pointedTo(t)
	if l, begun := seen[t]; begun {
		return l
	}

	kind := t.Kind()
	hasParts := kind == reflect.Map || isList(t) || (kind == reflect.Struct && !endless(t))
	if !hasParts || way(t, 0) >= 0 || way(t, 1) >= 0 || hasRegisteredDecoder(t) {
		return nil
	}

	l := &layout{kind: kind}
	seen[t] = l
	switch kind {
	case reflect.Struct:
		seen.addFields(l, t)
		l.identify()
	case reflect.Map:
		l.key, l.elem = seen.of(t.Key()), seen.of(t.Elem())
	default:
		l.elem = seen.of(t.Elem())
	}
	return l
}

func (seen layoutBuilder) addFields(l *layout, t reflect.Type) {
	l.byKey, l.erased = map[string]*field{}, map[string]bool{}
	add := func(f reflect.StructField) *field {
		added := &field{
			StructField: f, layout: seen.of(f.Type), key: string(appendString(nil, name(f))), scope: scope(name(f)), number: len(l.byKey),
			omitted: isOmitted(t, f), raw: f.Type == reflect.TypeFor[msgpack.RawMessage](), outermost: hasOption(f, "outermost"),
		}
		for _, key := range append(aliases(f), name(f)) {
			if l.byKey[key] == nil {
				l.byKey[key] = added
			}
		}
		return added
	}

	for _, f := range fields(t) {
		added := add(f)
		l.fields, l.mandatory = append(l.fields, added), l.mandatory || !added.omitted
		if natureOf(f.Type).timed {
			l.timed = append(l.timed, added)
		}
	}
	for f := range exported(t) {
		if embedded(f) != nil {
			add(f)
		}
	}
	l.addErased(t)

	options, has := t.FieldByName("_msgpack")
	l.asArray = has && len(options.Index) == 1 && (hasOption(options, "as_array") || hasOption(options, "asArray"))
}

func (l *layout) addErased(t reflect.Type) {
	for f := range t.Fields() {
		if tagName(f) == "-" {
			for _, key := range append(aliases(f), f.Name) {
				l.erased[key] = true
			}
		} else if in := embedded(f); in != nil {
			l.addErased(in)
		}
	}
}

// isOmitted reports whether the encoding of a t may lack f.
func isOmitted(t reflect.Type, f reflect.StructField) bool {
	for _, i := range f.Index {
		if t.Kind() == reflect.Pointer {
			return true
		}
		if options, has := t.FieldByName("_msgpack"); has && hasOption(options, "omitempty") {
			return true
		}
		t = t.Field(i).Type
	}
	return hasOption(f, "omitempty")
}

func (l *layout) isStruct() bool { return l != nil && l.kind == reflect.Struct }

// field returns the field for an encoded key, or nil. It is fastest if that is field i, as it mostly is.
func (l *layout) field(key []byte, i int) *field {
	if i < len(l.fields) && l.fields[i].key == string(key) {
		return l.fields[i]
	}
	return l.byKey[string(content(key))]
}

// under returns the layout of the value under an encoded key of a struct or a map.
func (l *layout) under(key []byte) *layout {
	if !l.isStruct() {
		return l.item(0)
	}
	if f := l.field(key, 0); f != nil {
		return f.layout
	}
	return nil
}

// takeKey steps over the key of a struct, and returns it with its field, or nil; see [layout.field].
func (c *cursor) takeKey(l *layout, i int) (key []byte, f *field) {
	if i < len(l.fields) && startsWith(c.rest, l.fields[i].key) {
		f = l.fields[i]
		key, c.rest = c.rest[:len(f.key)], c.rest[len(f.key):]
		return key, f
	}
	key = c.take()
	return key, l.byKey[string(content(key))]
}

// item returns the layout of element i of a list, which may be a struct with the option as_array, or of a map's value.
func (l *layout) item(i int) *layout {
	switch {
	case l == nil:
		return nil
	case i < len(l.fields):
		return l.fields[i].layout
	}
	return l.elem
}

// pointedTo returns t without its pointers. A pointer type may point to itself.
func pointedTo(t reflect.Type) reflect.Type {
	for i := 0; i < MaxDepth && t.Kind() == reflect.Pointer; i++ {
		t = t.Elem()
	}
	return t
}

// isList reports whether t is a slice or an array of anything but bytes.
func isList(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() != reflect.Uint8
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// tagName returns the name in the msgpack tag of f, which may be "" or "-".
func tagName(f reflect.StructField) string {
	tag, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
	if strings.HasPrefix(tag, "alias:") {
		return ""
	}
	return tag
}

func hasOption(f reflect.StructField, option string) bool {
	return slices.Contains(strings.Split(f.Tag.Get("msgpack"), ",")[1:], option)
}

func aliases(f reflect.StructField) (keys []string) {
	for option := range strings.SplitSeq(f.Tag.Get("msgpack"), ",") {
		if key, ok := strings.CutPrefix(option, "alias:"); ok {
			keys = append(keys, key)
		}
	}
	return keys
}
