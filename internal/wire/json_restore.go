package wire

import (
	"bytes"
	"math"
	"reflect"
	"strconv"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// restorer turns a document in Go notation back into the msgpack that it was printed from. It allows for
// what JSON libraries change: the order of keys, white space, escapes and the spelling of numbers. Its
// methods report false for anything else that [Marshal] cannot have written for the type.
type restorer struct {
	converter
	out     bytes.Buffer
	signs   signs
	doubt   Doubt
	partial bool // a field is missing
}

func newRestorer() *restorer {
	r := new(restorer)
	r.converter = converter{Encoder: msgpack.NewEncoder(&r.out), budget: MaxElements}
	return r
}

func (r *restorer) restore(doc []byte, t reflect.Type) bool {
	for i := 0; i < MaxDepth && t.Kind() == reflect.Pointer; i++ {
		t = t.Elem()
	}
	r.budget--
	switch {
	case r.budget < -1: // the outermost value is not an element
		return false
	case doc[0] == 'n':
		return r.EncodeNil() == nil
	case takesTextForm(t):
		return r.Encode(msgpack.RawMessage(textForm(plainText, doc))) == nil
	}
	start, before := r.out.Len(), r.signs
	plain, ok := r.write(doc, t)
	r.signs.spelling = r.signs.spelling || r.Tagged
	if !ok || (plain && !hasUnmarshalJSON(t)) {
		return ok
	}
	r.doubt.noteMethod(t)
	b, v := r.out.Bytes()[start:], reflect.New(t)
	if Unmarshal(b, v.Interface()) != nil {
		return false
	}
	again, err := Marshal(v.Interface())
	return err == nil && printedKind(again[0]) == printedKind(b[0]) && r.signs.noteValue(doc, v, before)
}

// write appends doc. plain says that it is known to have the form that Marshal gives a t.
func (r *restorer) write(doc []byte, t reflect.Type) (plain, ok bool) {
	tag, argument := tagOf(doc)
	switch kind, number := t.Kind(), rawjson.IsNumber(doc); {
	case way(t, 1) >= 0:
	case kind == reflect.Map && tag == TagMap:
		r.Tagged = true
		return true, r.taggedEntries(argument, t)
	case tag != "":
	case kind == reflect.Struct && doc[0] == '{':
		return true, r.members(doc, layoutOf(t))
	case kind == reflect.Map && doc[0] == '{':
		return true, r.EncodeMapLen(countItems(doc)/2) == nil && r.each(doc, t.Key(), t.Elem())
	case (kind == reflect.Slice || kind == reflect.Array) && doc[0] == '[' && t.Elem().Kind() != reflect.Uint8:
		return true, r.EncodeArrayLen(countItems(doc)) == nil && r.each(doc, t.Elem())
	case kind == reflect.Float64 && number: // JavaScript writes 2.0 as 2
		f, err := strconv.ParseFloat(string(doc), 64)
		return true, err == nil && r.EncodeFloat64(f) == nil
	case kind >= reflect.Int && kind <= reflect.Uint64 && number:
		return true, r.wholeNumber(doc)
	default:
		plain = (kind == reflect.String && doc[0] == '"') || (kind == reflect.Bool && jsonKind(doc) == 't') || (kind == reflect.Interface && t.NumMethod() == 0)
	}
	return plain, r.value(doc) == nil
}

// wholeNumber also accepts 2.0, which libraries that have only floats write for 2.
func (r *restorer) wholeNumber(doc []byte) bool {
	if !bytes.ContainsAny(doc, ".eE") {
		return r.value(doc) == nil
	}
	f, err := strconv.ParseFloat(string(doc), 64)
	return err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 && r.EncodeInt(int64(f)) == nil
}

// each restores the items of an array or an object, which have the given types in turn.
func (r *restorer) each(doc []byte, types ...reflect.Type) bool {
	i := 0
	for _, item := range rawjson.Items(doc) {
		if !r.restore(item, types[i%len(types)]) {
			return false
		}
		i++
	}
	return true
}

func (r *restorer) taggedEntries(list []byte, t reflect.Type) bool {
	if list[0] != '[' || r.EncodeMapLen(countItems(list)) != nil {
		return false
	}
	for _, pair := range rawjson.Items(list) {
		if pair[0] != '[' || countItems(pair) != 2 || !r.each(pair, t.Key(), t.Elem()) {
			return false
		}
	}
	return true
}

func (r *restorer) members(doc []byte, l *structLayout) bool {
	if l == nil || r.EncodeMapLen(countItems(doc)/2) != nil {
		return false
	}
	seen := map[string]bool{}
	for quoted, value := range rawjson.Members(doc) {
		key := rawjson.Unquote(quoted)
		f, found := l.fields[key]
		neverNil := len(l.zero[key]) > 0 && l.zero[key][0] != msgpcode.Nil
		if !found || seen[key] || (value[0] == 'n' && neverNil) || r.EncodeString(key) != nil {
			return false
		}
		start, before := r.out.Len(), r.doubt
		if !r.restore(value, f.Type) {
			return false
		}
		r.doubt.noteField(before, l, f, r.out.Bytes()[start:])
		seen[key] = true
		r.signs.spelling = r.signs.spelling || l.goOnly[key]
	}
	for key := range l.zero {
		r.partial = r.partial || !seen[key]
	}
	return true
}

// structLayout has the keys that Marshal writes for a struct.
type structLayout struct {
	fields map[string]reflect.StructField
	goOnly map[string]bool
	hidden map[string]bool               // by json:"-", on the field or on a struct that embeds it
	zero   map[string]msgpack.RawMessage // its zero value, which has the keys that are never omitted
}

var structLayouts memo[*structLayout]

// layoutOf returns nil for a struct that Marshal does not write as a map.
func layoutOf(t reflect.Type) *structLayout { return structLayouts.of(t, newLayout) }

func newLayout(t reflect.Type) *structLayout {
	if Travels(t) != nil {
		return nil
	}
	l := &structLayout{fields: map[string]reflect.StructField{}, goOnly: goOnlyNames(fields(t)), zero: map[string]msgpack.RawMessage{}}
	l.hidden = map[string]bool{}
	for _, f := range allFields(t, nil, false) {
		l.hidden[name(f)] = l.hidden[name(f)] || f.Index == nil
	}
	zero, err := marshalZero(t)
	for _, f := range fields(t) {
		l.fields[name(f)] = f
		if err != nil {
			l.zero[name(f)] = nil
		}
	}
	if err == nil && Unmarshal(zero, &l.zero) != nil {
		return nil
	}
	return l
}

// marshalZero fails if a field's own method cannot encode its zero value.
func marshalZero(t reflect.Type) (b []byte, err error) {
	defer func() {
		if recover() != nil {
			err = ErrMalformed
		}
	}()
	return Marshal(reflect.New(t).Interface())
}

// printedKind maps the first byte of a msgpack value to one that all values have which look alike in JSON.
func printedKind(first byte) byte {
	switch {
	case isMap(first):
		return msgpcode.Map32
	case isArray(first):
		return msgpcode.Array32
	case msgpcode.IsString(first), msgpcode.IsBin(first), first == msgpcode.Nil: // empty bytes may be decoded as nil
		return msgpcode.Str32
	case msgpcode.IsExt(first):
		return msgpcode.Ext32
	case msgpcode.IsFixedNum(first), first >= msgpcode.Double && first <= msgpcode.Int64:
		return msgpcode.Double
	}
	return first
}
