package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// A notation says what the keys and the values of a document mean, where encoding/json does not read it as a whole.
type notation interface {
	// members calls read for each member of an object that is to be stored in a field of t.
	members(doc []byte, t reflect.Type, read func(key string, f reflect.StructField, p part) error) error

	// value decodes p into v, which is no pointer unless p is null. It may call parts to decode each element or
	// member by itself. That is nil for a scalar, and for a type with a msgpack codec of its own.
	value(p part, v reflect.Value, parts func() error) error
}

// part is a value in a document.
type part struct {
	doc []byte

	isKey bool // of a map

	// Only json_stored.go tells these apart.
	indirect  bool // its type has more than one pointer
	jsonFirst bool // it is a member that encoding/json may read by itself

	// These describe the key of the enclosing field.
	goName bool // Go prints it
	tagged bool // Go does not, and the field has a json tag
	quoted bool // that tag has the option "string", or the part is a key of a map
}

func memberPart(key string, f reflect.StructField, doc []byte) part {
	tag := f.Tag.Get("json")
	return part{doc: doc, goName: isCalled(f, key), tagged: tag != "" && !isCalled(f, key), quoted: strings.Contains(tag, ",string")}
}

func (p part) with(doc []byte) part {
	p.doc, p.jsonFirst = doc, false
	return p
}

// readPart decodes p into v, and keeps what p does not mention. Its errors quote no values, which may be secrets.
func readPart(n notation, p part, v reflect.Value) error {
	p.indirect = v.Kind() == reflect.Pointer && v.Type().Elem().Kind() == reflect.Pointer
	if p.doc[0] != 'n' {
		v = allocated(v)
	}

	var parts func() error
	t := v.Type()
	switch tag, pairs := tagOf(p.doc); {
	case way(t, 1) >= 0:
	case tag == TagMap && t.Kind() == reflect.Map && isPairs(pairs):
		parts = func() error { return readEntries(n, part{goName: true}, pairsOf(pairs), v) }
	case tag != "":
	case p.doc[0] == '{' && t.Kind() == reflect.Struct && !endless(t):
		parts = func() error { return readMembers(n, p, v) }
	case p.doc[0] == '{' && t.Kind() == reflect.Map:
		parts = func() error { return readEntries(n, p, rawjson.Members(p.doc), v) }
	case p.doc[0] == '[' && isList(t):
		parts = func() error { return readElements(n, p, v) }
	}
	return n.value(p, v, parts)
}

func readMembers(n notation, p part, v reflect.Value) error {
	return n.members(p.doc, v.Type(), func(key string, f reflect.StructField, p part) error {
		member := v
		for _, i := range f.Index {
			member = allocated(member).Field(i)
		}

		var err error
		if member.CanSet() {
			err = readPart(n, p, member)
		} else { // an embedded struct that is not exported, given as a whole
			whole := reflect.New(f.Type).Elem()
			err = readPart(n, p, whole)
			for i := range whole.NumField() {
				if member.Field(i).CanSet() {
					member.Field(i).Set(whole.Field(i))
				}
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		return nil
	})
}

func readElements(n notation, p part, v reflect.Value) error {
	switch count := countItems(p.doc); {
	case v.Kind() == reflect.Array && count > v.Len():
		return mismatch(p.doc, v.Type(), nil)
	case v.Kind() == reflect.Slice && (v.IsNil() || count != v.Len()):
		v.Set(reflect.MakeSlice(v.Type(), count, count))
	}

	i := 0
	for _, item := range rawjson.Items(p.doc) {
		if err := readPart(n, p.with(item), v.Index(i)); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		i++
	}
	return nil
}

func readEntries(n notation, p part, entries func(func(key, value []byte) bool), v reflect.Value) error {
	t := v.Type()
	if v.IsNil() {
		v.Set(reflect.MakeMap(t))
	}

	for keyDoc, value := range entries {
		key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		if err := readPart(n, part{doc: keyDoc, isKey: true, quoted: t.Key().Kind() != reflect.String}, key); err != nil {
			return fmt.Errorf("a key: %w", err)
		}
		if earlier := v.MapIndex(key); earlier.IsValid() {
			elem.Set(earlier)
		}
		if err := readPart(n, p.with(value), elem); err != nil {
			return err
		}
		v.SetMapIndex(key, elem)
	}
	return nil
}

func isPairs(list []byte) bool {
	for _, pair := range rawjson.Items(list) {
		if pair[0] != '[' || countItems(pair) != 2 {
			return false
		}
	}
	return list[0] == '['
}

func pairsOf(list []byte) func(func(key, value []byte) bool) {
	return func(yield func(key, value []byte) bool) {
		for _, pair := range rawjson.Items(list) {
			for key, value := range rawjson.Members(pair) {
				if !yield(key, value) {
					return
				}
			}
		}
	}
}

// decodeJSON is json.Unmarshal, but refuses unknown keys, and has numbers choose the types of those in interfaces.
// If that is nil, they are floats.
func decodeJSON(doc []byte, v reflect.Value, numbers *retyper) error {
	d := json.NewDecoder(bytes.NewReader(doc))
	d.DisallowUnknownFields()
	if numbers == nil {
		return d.Decode(v.Addr().Interface())
	}

	d.UseNumber()
	target := v.Addr().Interface()
	if jsonTraitsOf(v.Type()).streams {
		target = &floatsForMethods{target}
	}
	if err := d.Decode(target); err != nil {
		return err
	}
	numbers.retype(v, 0)
	return nil
}

// jsonValue returns what encoding/json makes of p as a t. A method that panics has met a kind that it does not expect.
func jsonValue(p part, t reflect.Type, numbers *retyper) (v reflect.Value, err error) {
	defer func() {
		if recover() != nil {
			err = &json.UnmarshalTypeError{Type: t}
		}
	}()

	doc := p.doc
	if kind := t.Kind(); p.quoted && doc[0] == '"' && kind >= reflect.Bool && (kind <= reflect.Float64 || kind == reflect.String) {
		if inner := []byte(rawjson.Unquote(doc)); json.Valid(inner) && !methodsOf(t).unmarshalText && (kind != reflect.String || inner[0] == '"') {
			doc = inner
		}
	}
	v = reflect.New(t).Elem()
	return v, decodeJSON(doc, v, numbers)
}

// goValue returns what msgpack makes of doc as a t, and the encoding that it has read. Times keep their zones only if
// zoned is set.
func goValue(doc []byte, t reflect.Type, zoned bool) (v reflect.Value, b []byte, err error) {
	if kind := t.Kind(); kind >= reflect.Int && kind <= reflect.Uint64 && way(t, 1) < 0 {
		doc = withoutFraction(doc)
	} else if kind == reflect.Float64 && way(t, 1) < 0 && rawjson.IsNumber(doc) && !bytes.ContainsAny(doc, ".eE") {
		doc = append(slices.Clip(doc), ".0"...) // JavaScript writes 1e20 as an integer
	}

	c, err := convert(doc)
	if err != nil {
		return v, nil, err
	}
	p, err := parse(c.body)
	if err != nil {
		return v, nil, err
	}
	if zoned {
		p.trailer = c.zones.note()
	}
	v = reflect.New(t).Elem()
	translated := translate(p, layoutOf(t), forMatching)
	return v, c.body, translated.decode(p, v, valueTypeOf(t))
}

// withoutFraction returns 2 for 2.0, which libraries that have only floats write for it, and any other value as it is.
func withoutFraction(doc []byte) []byte {
	if !rawjson.IsNumber(doc) || !bytes.ContainsAny(doc, ".eE") {
		return doc
	}
	if f, err := strconv.ParseFloat(string(doc), 64); err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
		return strconv.AppendInt(nil, int64(f), 10)
	}
	return doc
}

// mismatch says in the terms of JSON that doc is no t. The text of refusal may quote a value, and is left out.
func mismatch(doc []byte, t reflect.Type, refusal error) error {
	kind := map[byte]string{'{': "object", '[': "array", '"': "string", '0': "number"}[jsonKind(doc)]
	if kind == "" {
		kind = "value"
	}
	where := ""
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](refusal); ok {
		if path := FieldPath(t, wrong.Field); path != "" {
			where = " at " + quoteKey(path)
		}
	}
	return fmt.Errorf("this %s is not a valid %v%s: %w", kind, t, where, ErrMalformed)
}

func noSuchField(t reflect.Type, key string) error {
	return fmt.Errorf("%w: %v has no field %s", ErrMalformed, t, quoteKey(key))
}

// jsonKind returns the same byte for all values of one kind.
func jsonKind(doc []byte) byte {
	switch {
	case rawjson.IsNumber(doc):
		return '0'
	case doc[0] == 'f':
		return 't'
	}
	return doc[0]
}

// isCalled reports whether msgpack reads key into f.
func isCalled(f reflect.StructField, key string) bool {
	return tagName(f) != "-" && (name(f) == key || slices.Contains(aliases(f), key))
}

// namedField is a field that a key of a document may name.
type namedField struct {
	reflect.StructField
	hidden bool // by json:"-", on it or on a struct that embeds it
}

var namedFields memo[[]namedField]

// findField returns the field that has key as its JSON name, else in another case, else as its name in Go. Outer fields
// go first, and hidden ones last. json_stored.go depends on it, so it knows no options of tags; see [jsonStruct].
func findField(t reflect.Type, key string) (f namedField, found bool) {
	all := namedFields.of(t, func(t reflect.Type) []namedField {
		all := listFields(t, nil, false)
		slices.SortStableFunc(all, func(a, b namedField) int { return a.depth() - b.depth() })
		return all
	})

	for _, matches := range []func(namedField) bool{
		func(f namedField) bool { return !f.hidden && jsonName(f.StructField) == key },
		func(f namedField) bool { return !f.hidden && strings.EqualFold(jsonName(f.StructField), key) },
		func(f namedField) bool {
			return isCalled(f.StructField, key) || (f.hidden && strings.EqualFold(f.Name, key))
		},
	} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i], true
		}
	}
	return f, false
}

func (f namedField) depth() int {
	if f.hidden {
		return MaxDepth
	}
	return len(f.Index)
}

// listFields lists the fields of t and of the structs that it embeds, with their paths as Index.
func listFields(t reflect.Type, outer []int, hidden bool) (all []namedField) {
	for f := range t.Fields() {
		in := embedded(f)
		if !f.IsExported() && (in == nil || f.Type.Kind() == reflect.Pointer) {
			continue
		}
		f.Index = slices.Concat(outer, f.Index)
		all = append(all, namedField{f, hidden || f.Tag.Get("json") == "-"})
		if in != nil && tagName(f) != "-" {
			all = append(all, listFields(in, f.Index, all[len(all)-1].hidden)...)
		}
	}
	return all
}

// goOnlyName returns a key of doc that names a field of t, but not in JSON, or "". An UnmarshalJSON method of t would
// drop its value.
func goOnlyName(doc []byte, t reflect.Type) string {
	if doc[0] != '{' || t.Kind() != reflect.Struct || endless(t) {
		return ""
	}
	for quoted := range rawjson.Members(doc) {
		key := rawjson.Unquote(quoted)
		if f, found := findField(t, key); found && !f.hidden && !strings.EqualFold(jsonName(f.StructField), key) {
			return key
		}
	}
	return ""
}
