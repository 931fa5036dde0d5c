package wire

import (
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
)

// hasGuard reports whether t has an UnmarshalJSON or UnmarshalJSONFrom method that may convert or restrict a value.
func hasGuard(t reflect.Type) bool {
	return (methodsOf(t).unmarshalJSON || hasUnmarshalJSONFrom(t)) && t != timeType && t != rawMessageType
}

var streamingTypes memo[bool]

// hasUnmarshalJSONFrom is false for json.Number, whose method only does what encoding/json documents.
func hasUnmarshalJSONFrom(t reflect.Type) bool {
	return streamingTypes.of(t, func(t reflect.Type) bool {
		return t != reflect.TypeFor[json.Number]() && reflect.PointerTo(t).Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]())
	})
}

// methodRefusals says which methods of a type have returned an error to encoding/json.
type methodRefusals struct {
	address bool // UnmarshalText of a type of net/netip
	other   bool
}

// refusalsOf reads p as a t with encoding/json, and watches the methods that this calls. The error of encoding/json
// cannot tell that, because it is only the first one, and a method may return any.
func refusalsOf(p part, t reflect.Type) (refused methodRefusals) {
	defer func() { refused.other = recover() != nil || refused.other }()

	watch := func(d *jsontext.Decoder, v any) error {
		t := reflect.TypeOf(v).Elem()
		guarded := hasGuard(t) && !atKey(d)
		_, hasText := v.(encoding.TextUnmarshaler)
		if !guarded && (!hasText || d.PeekKind() != '"') {
			return errors.ErrUnsupported
		}

		err := jsonv2.UnmarshalDecode(d, v, jsonv2.WithUnmarshalers(nil))
		if err != nil && t.PkgPath() == "net/netip" {
			refused.address = true
		} else if err != nil {
			refused.other = true
		}
		return err
	}
	_ = jsonv2.Unmarshal(p.doc, reflect.New(t).Interface(), json.DefaultOptionsV1(), jsonv2.WithUnmarshalers(jsonv2.JoinUnmarshalers(
		jsonv2.UnmarshalFromFunc(func(d *jsontext.Decoder, v jsonv2.UnmarshalerFrom) error { return watch(d, v) }),
		jsonv2.UnmarshalFromFunc(func(d *jsontext.Decoder, v json.Unmarshaler) error { return watch(d, v) }),
		jsonv2.UnmarshalFromFunc(func(d *jsontext.Decoder, v encoding.TextUnmarshaler) error { return watch(d, v) }),
	)))
	return refused
}

// atKey reports whether the next value is the key of an object, for which encoding/json calls only UnmarshalText.
func atKey(d *jsontext.Decoder) bool {
	kind, length := d.StackIndex(d.StackDepth())
	return kind == '{' && length%2 == 0
}

// floatsForMethods wraps the target of a json.Decoder with UseNumber. An UnmarshalJSONFrom method shares that decoder,
// but expects a float64 in an interface, as from json.Unmarshal. It gets one unless that would round an integer.
type floatsForMethods struct{ target any }

func (f *floatsForMethods) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	floats := jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(decodeFloatIfExact))
	inMethods := jsonv2.UnmarshalFromFunc(func(d *jsontext.Decoder, v jsonv2.UnmarshalerFrom) error {
		return jsonv2.UnmarshalDecode(d, v, floats)
	})
	return jsonv2.UnmarshalDecode(d, f.target, jsonv2.WithUnmarshalers(inMethods))
}

func decodeFloatIfExact(d *jsontext.Decoder, v *any) error {
	if d.PeekKind() != '0' || reflect.ValueOf(*v).Kind() == reflect.Pointer { // encoding/json decodes through a pointer
		return errors.ErrUnsupported
	}

	text, err := d.ReadValue()
	*v = json.Number(text)
	if number, ok := floatIfExact(*v); ok {
		*v = number
	}
	return err
}
