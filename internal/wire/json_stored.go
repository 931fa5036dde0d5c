package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// Up to 0.8, each part of a document could be written for encoding/json or as Go prints it. What was stored without the
// mark of json_text.go keeps the meaning that it had there, so the rules in this file must not change.

// readStoredText reads a document as printed if it has a sign of that, and otherwise part by part.
func readStoredText(doc []byte, v reflect.Value) error {
	readMixed := func(v reflect.Value) error { return readPart(mixedText{}, part{doc: doc}, v) }

	var s signs
	if readPart(&s, part{doc: doc}, reflect.New(v.Type()).Elem()) == nil && (s.spelling || s.quoted || s.values) {
		// A person has more often left fields out than a type has gained them, so that needs stronger signs.
		if !s.missing || (s.spelling && s.quoted) || (s.kind && readMixed(reflect.New(v.Type()).Elem()) != nil) {
			return readPart(&printed{}, part{doc: doc}, v)
		}
	}
	return readMixed(v)
}

// signs is the printed notation, and notes what a writer for encoding/json would not have produced.
type signs struct {
	printed
	missing  bool // a key that Go prints for a zero value
	spelling bool // a Go name that is no JSON name, or a tagged value
	quoted   bool // a json.RawMessage is a string that holds an object, an array or a string
	values   bool // encoding/json refuses or ignores a value in the form that it has
	kind     bool // that value is not even of the kind that encoding/json expects
}

func (s *signs) members(doc []byte, t reflect.Type, read func(string, reflect.StructField, part) error) error {
	given := map[string]bool{}
	err := s.printed.members(doc, t, func(key string, f reflect.StructField, p part) error {
		isJSONName := slices.ContainsFunc(layoutOf(t).fields, func(f *field) bool { return jsonName(f.StructField) == key })
		given[key], s.spelling = true, s.spelling || (!isJSONName && f.Tag.Get("json") != "-")
		return read(key, f, p)
	})
	for _, key := range keysOfZero(t) {
		s.missing = s.missing || !given[key]
	}
	return err
}

// keysOfZero returns the keys that Marshal writes for the zero value of a struct, or all if a method fails at that.
func keysOfZero(t reflect.Type) (keys []string) {
	zero, known := written(reflect.New(t))
	if Check(zero, MaxElements) != nil {
		zero = nil
	}
	has := byKey(zero)
	for _, f := range fields(t) {
		if !known || has[string(appendString(nil, name(f)))] != nil {
			keys = append(keys, name(f))
		}
	}
	return keys
}

func (s *signs) value(p part, v reflect.Value, parts func() error) error {
	before, t := *s, v.Type()
	if err := s.printed.value(p, v, parts); err != nil || p.doc[0] == 'n' || takesStoredForm(t) {
		return err
	}
	tag, _ := tagOf(p.doc)
	if tag != "" || (parts == nil && hasTag(p.doc)) {
		s.spelling = true
	}

	if (parts != nil || (hasOneForm(t) && tag == "")) && !methodsOf(t).unmarshalJSON {
		return nil
	}

	asJSON, refusal := jsonValue(part{doc: p.doc}, t, nil)
	written, err := json.Marshal(v.Addr().Interface())
	_, wrongType := errors.AsType[*json.UnmarshalTypeError](refusal)
	switch {
	case refusal == nil && t == rawMessageType:
		inner := bytes.TrimSpace(v.Bytes())
		s.quoted = s.quoted || (len(inner) > 0 && strings.IndexByte(`{["`, inner[0]) >= 0)

	case refusal == nil: // the type's own method has read the parts, whatever encoding/json would make of them
		empty, _ := json.Marshal(asJSON.Addr().Interface())
		ignored := p.doc[0] == '{' && asJSON.IsZero() && err == nil && !bytes.Equal(written, empty)
		s.values, s.kind = before.values || ignored || hasOtherKeys(p.doc, written, t), before.kind

	// A refusal of the value, as by a method that validates, is no sign. One of its form is.
	case wrongType, p.doc[0] != '"' && errors.Is(refusal, strconv.ErrSyntax), err == nil && written[0] != 'n' && jsonKind(written) != jsonKind(p.doc):
		s.values, s.kind = true, true
	case err == nil && way(t, 1) >= 0 && rawjson.Unquote(written) != rawjson.Unquote(p.doc), isBytes(t), hasOtherKeys(p.doc, written, t):
		s.values = true
	}
	return nil
}

// hasOneForm reports whether t is a scalar that Go prints as encoding/json writes it, or an empty interface.
func hasOneForm(t reflect.Type) bool {
	kind := t.Kind()
	scalar := (kind >= reflect.Bool && kind <= reflect.Uint64) || kind == reflect.Float64 || kind == reflect.String
	return way(t, 1) < 0 && (scalar || (kind == reflect.Interface && t.NumMethod() == 0))
}

func hasTag(doc []byte) bool {
	c, _ := convert(doc)
	return c.Tagged
}

// hasOtherKeys reports whether doc is an object whose keys encoding/json has replaced in written.
func hasOtherKeys(doc, written []byte, t reflect.Type) bool {
	if doc[0] != '{' || t.Kind() != reflect.Struct || !startsWith(written, "{") {
		return false
	}
	all := map[string]bool{}
	for _, object := range [][]byte{doc, written} {
		for key := range rawjson.Members(object) {
			all[rawjson.Unquote(key)] = true
		}
	}
	return len(all) > max(countItems(doc), countItems(written))/2
}

// mixedText is the notation of encoding/json, except that bytes without a json tag and interfaces are read as printed, and
// that a part which it refuses may be printed too.
type mixedText struct{}

func (mixedText) members(doc []byte, t reflect.Type, read func(string, reflect.StructField, part) error) error {
	for quoted, value := range rawjson.Members(doc) {
		key := rawjson.Unquote(quoted)
		switch f, found := findField(t, key); {
		case !found:
			return noSuchField(t, key)
		case !f.hidden:
			p := memberPart(key, f.StructField, value)
			p.jsonFirst = strings.EqualFold(jsonName(f.StructField), key) && !hasBytesOrInterface(f.Type)
			if err := read(key, f.StructField, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (mixedText) value(p part, v reflect.Value, parts func() error) error {
	t := v.Type()
	if takesStoredForm(t) {
		return Unmarshal(textForm(plainText, p.doc), v.Addr().Interface())
	}

	tag, _ := tagOf(p.doc)
	if tag != "" {
		parts = nil
	}
	if p.jsonFirst || p.isKey || p.indirect {
		if asJSON, refusal := jsonValue(p, t, nil); refusal == nil {
			v.Set(asJSON)
			return nil
		}
	}
	if p.isKey || p.indirect {
		return readStoredConverted(p.doc, v)
	}

	ownsJSON, ownsMsgpack := decodesJSON(methodsOf(t)), way(t, 1) == wayCustom || way(t, 1) == wayMsgpack
	printedFirst := (ownsMsgpack && t.Kind() == reflect.Slice) || (way(t, 1) < 0 && (t.Kind() == reflect.Interface || (isBytes(t) && !p.tagged)))
	if ownsJSON {
		printedFirst = goOnlyName(p.doc, t) != ""
	}
	switch {
	case printedFirst && readStoredConverted(p.doc, v) == nil:
		return nil
	case parts != nil && hasBytesOrInterface(t):
		return parts()
	}

	asJSON, refusal := jsonValue(p, t, nil)
	switch {
	case refusal == nil && parts != nil && !v.IsZero():
		return decodeJSON(p.doc, v, nil) // which keeps what the document does not mention
	case refusal == nil:
		v.Set(asJSON)
		return nil
	case ownsJSON && tag == "" && !isEnumNumber(p.doc, t, refusal): // its own method has the last word
		return mismatch(p.doc, t, refusal)
	case parts != nil:
		return parts()
	}
	return readStoredConverted(p.doc, v)
}

// hasBytesOrInterface does not look into types that decode themselves, nor into the outer ones again.
func hasBytesOrInterface(t reflect.Type, outer ...reflect.Type) bool {
	if slices.Contains(outer, t) || methodsOf(t).unmarshalJSON || way(t, 1) >= 0 {
		return false
	}

	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return isBytes(t) || hasBytesOrInterface(t.Elem(), outer...)
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(exported(t)), func(f reflect.StructField) bool { return hasBytesOrInterface(f.Type, outer...) })
	default:
		return t.Kind() == reflect.Interface
	}
}

// isEnumNumber reports whether the method of t has refused doc because it wants a name instead of a number.
func isEnumNumber(doc []byte, t reflect.Type, refusal error) bool {
	if !rawjson.IsNumber(doc) {
		return false
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](refusal); ok && wrong.Type.Kind() == reflect.String {
		return true
	}
	v := reflect.New(t)
	if readStoredConverted(doc, v.Elem()) != nil {
		return false
	}
	written, err := json.Marshal(v.Interface())
	return err == nil && startsWith(written, `"`)
}

// readStoredConverted reads a document as printed, unless it has a name or a value that only encoding/json reads. Then
// UnmarshalJSON methods go first.
func readStoredConverted(doc []byte, v reflect.Value) error {
	var n converted
	if readPart(&n, part{doc: doc}, reflect.New(v.Type()).Elem()) != nil || n.usedJSON {
		n.methodsFirst = true
	}
	return attempt(v, func(v reflect.Value) error { return readPart(&n, part{doc: doc}, v) })
}

// converted is the notation of the converted form.
type converted struct{ methodsFirst, usedJSON bool }

func (n *converted) members(doc []byte, t reflect.Type, read func(string, reflect.StructField, part) error) error {
	given := map[string]bool{}
	for quoted, value := range rawjson.Members(doc) {
		key := rawjson.Unquote(quoted)
		f, found := findField(t, key)
		if l := layoutOf(t); l != nil && l.byKey[key] != nil {
			f.StructField = l.byKey[key].StructField
		} else if n.usedJSON = true; !found || f.hidden || tagName(f.StructField) == "-" {
			return noSuchField(t, key)
		}

		if given[name(f.StructField)] {
			return fmt.Errorf("%w: field %s is given twice", ErrMalformed, f.Name)
		}
		given[name(f.StructField)] = true
		p := memberPart(key, f.StructField, value)
		p.quoted = p.quoted && !p.goName
		if err := read(key, f.StructField, p); err != nil {
			return err
		}
	}
	return nil
}

func (n *converted) value(p part, v reflect.Value, parts func() error) error {
	t := v.Type()
	tag, _ := tagOf(p.doc)
	if n.methodsFirst && methodsOf(t).unmarshalJSON && p.doc[0] != 'n' && tag == "" && goOnlyName(p.doc, t) == "" && setFromJSON(p, v) {
		return nil
	}

	switch {
	case p.doc[0] == 'n':
		v.SetZero()
		return nil
	case parts != nil:
		return parts()
	case t.Kind() == reflect.Struct && way(t, 1) < 0 && t.NumField() > 0 && p.doc[0] == '[' && countItems(p.doc) == 0:
		return mismatch(p.doc, t, nil) // msgpack would read a zero struct
	}

	asGo, _, err := goValue(p.doc, t, false)
	if err == nil && rawjson.IsNumber(p.doc) { // goValue also takes 2.0 for an integer
		b, _, _ := ConvertJSON(p.doc)
		err = Unmarshal(b, reflect.New(t).Interface())
	}
	n.usedJSON = n.usedJSON || err != nil
	switch textFirst := p.doc[0] == '"' && (p.tagged || p.quoted || methodsOf(t).unmarshalText); {
	case (err != nil || textFirst) && setFromJSON(p, v):
	case err != nil:
		return mismatch(p.doc, t, nil)
	default:
		v.Set(asGo)
	}
	return nil
}

// setFromJSON gives encoding/json a part of the converted form, which has lost the spelling of numbers and the order of
// keys. v gets what msgpack keeps of the result.
func setFromJSON(p part, v reflect.Value) bool {
	untyped, _, err := goValue(p.doc, reflect.TypeFor[any](), false)
	if err == nil {
		p.doc, err = json.Marshal(untyped.Interface())
	}
	if err != nil {
		return false
	}

	asJSON, err := jsonValue(p, v.Type(), nil)
	if err != nil {
		return false
	}
	b, err := Marshal(asJSON.Addr().Interface())
	return err == nil && UnmarshalValue(b, v.Addr().Interface()) == nil
}
