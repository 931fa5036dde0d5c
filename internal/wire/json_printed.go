package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// printed is the notation of [Print]. It allows for what JSON libraries change: the order of keys, white space, escapes
// and the spelling of numbers. It refuses anything else that [Marshal] cannot have written for the type.
type printed struct {
	zoned    bool // times keep their zones
	complete bool // no field may be missing
}

var errOtherForm = errors.New("it is not as Go prints that type")

func (n *printed) members(doc []byte, t reflect.Type, read func(string, reflect.StructField, part) error) error {
	l := layoutOf(t)
	if l == nil || l.asArray {
		return errOtherForm
	}

	given := make([]bool, len(l.fields))
	for quoted, value := range rawjson.Members(doc) {
		key := rawjson.Unquote(quoted)
		f := l.byKey[key]
		if f == nil || name(f.StructField) != key || f.number >= len(given) || l.fields[f.number] != f || given[f.number] {
			return errOtherForm
		}
		if value[0] == 'n' && !f.omitted && isNeverNil(f.Type) {
			return errOtherForm
		}
		given[f.number] = true
		if err := read(key, f.StructField, part{doc: value, goName: true}); err != nil {
			return err
		}
	}

	for i, f := range l.fields {
		if n.complete && !given[i] && !f.omitted {
			return errOtherForm
		}
	}
	return nil
}

func isNeverNil(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Interface:
		return false
	default:
		return way(t, 0) < 0 || t == timeType
	}
}

func (n *printed) value(p part, v reflect.Value, parts func() error) error {
	t := v.Type()
	switch {
	case p.doc[0] == 'n':
		v.SetZero()
		return nil
	case takesStoredForm(t):
		return Unmarshal(textForm(plainText, p.doc), v.Addr().Interface())
	case parts != nil:
		return parts()
	}

	asGo, b, err := goValue(p.doc, t, n.zoned)
	if err != nil || !canBePrinted(p.doc, b, asGo) {
		return errOtherForm
	}
	v.Set(asGo)
	return nil
}

// canBePrinted reports whether Go would print v, which was decoded from b, as doc.
func canBePrinted(doc, b []byte, v reflect.Value) bool {
	again, err := Marshal(v.Addr().Interface())
	switch t := v.Type(); {
	case err != nil || printedKind(again[0]) != printedKind(b[0]):
		return false

	case t == rawMessageType:
		inner := bytes.TrimSpace(v.Bytes())
		return len(inner) == 0 || json.Valid(inner)

	case doc[0] == '"' && way(t, 1) == wayBinary && methodsOf(t).unmarshalText: // any 16 characters are also a binary IP address
		asJSON, refusal := jsonValue(part{doc: doc}, t, nil)
		return refusal != nil || v.IsZero() || same(asJSON, v)
	}
	return true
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
