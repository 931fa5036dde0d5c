// Package valuetest draws random types, values and JSON documents, most of which are hard for a codec.
package valuetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
)

// cents is an amount such as 19.99 in JSON, and must not be negative.
type cents int64

func (c *cents) UnmarshalJSON(b []byte) error {
	var amount float64
	err := json.Unmarshal(b, &amount)
	if *c = cents(math.Round(amount * 100)); amount < 0 {
		return errors.New("negative")
	}
	return err
}

// period is a string such as "5s" in JSON.
type period struct{ time.Duration }

func (p period) MarshalJSON() ([]byte, error) { return json.Marshal(p.String()) }

func (p *period) UnmarshalJSON(b []byte) (err error) {
	p.Duration, err = time.ParseDuration(strings.Trim(string(b), `"`))
	return err
}

// wordSet is an array in JSON.
type wordSet map[string]struct{}

func (s *wordSet) UnmarshalJSON(b []byte) error {
	var words []string
	err := json.Unmarshal(b, &words)
	*s = wordSet{}
	for _, word := range words {
		(*s)[word] = struct{}{}
	}
	return err
}

// distance has another key in JSON.
type distance struct{ Metres int }

func (d *distance) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, &struct{ M *int }{&d.Metres})
}

// colour is a name in JSON.
type colour int

var colours = []string{"red", "green", "blue"}

func (c colour) MarshalJSON() ([]byte, error) { return json.Marshal(colours[int(c)%len(colours)]) }

func (c *colour) UnmarshalJSON(b []byte) error {
	var name string
	err := json.Unmarshal(b, &name)
	*c = colour(max(slices.Index(colours, name), 0))
	return err
}

// defaults has a field that is not zero if JSON lacks it.
type defaults struct {
	Tries int
	Delay int `json:"delay_s"`
}

func (d *defaults) UnmarshalJSON(b []byte) error {
	type plain defaults
	*d = defaults{Tries: 3}
	return json.Unmarshal(b, (*plain)(d))
}

type optional struct{ *Origin }

type embedding struct {
	Origin
	Next *embedding
}

// Origin is exported so that a pointer can embed it.
type Origin struct{ Host string }

type positional struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	X, Y     int
}

var tags = []string{
	"", "", `json:"f#"`, `json:"other#,omitempty"`, `msgpack:"m#"`, `msgpack:",omitempty"`, `json:"same#" msgpack:"same#"`,
	`json:",string"`, `json:"-" msgpack:"F#"`,
}

// sampleValues has a row for each type that generated types are built from.
var sampleValues = [][]any{
	{true, false}, {0, -5, math.MaxInt}, {uint64(math.MaxUint64), uint64(1)}, {int16(-300)}, {time.Second},
	{0.0, 2.0, 0.1, 1e17, 1e20, 1e300, math.Inf(1)}, {float32(0.1), float32(3)},
	{"", "abcd", "<é\u2028😀\"/\n", "\xff", "$time"}, {json.Number("1.10")},
	{[]byte(nil), []byte{}, []byte("abcd"), []byte("a b"), []byte{0, 255}}, {[4]byte{}, [4]byte{'a', 'b', 'c', 'd'}},
	{time.Time{}, time.Unix(60, 5), time.Unix(60, 0).UTC(), time.Unix(70, 0).In(time.FixedZone("", 49500))},
	{big.NewInt(7), new(big.Int).Lsh(big.NewInt(1), 90), (*big.Int)(nil)}, {big.NewRat(1, 3)},
	{netip.Addr{}, netip.MustParseAddr("65.66.67.68"), netip.MustParseAddr("::1")}, {net.ParseIP("192.0.2.1")}, {&url.URL{Path: "/a"}},
	{json.RawMessage(`{"order": 7}`), json.RawMessage(`[1]`), json.RawMessage(`"text"`)},
	{period{}, period{time.Minute}}, {wordSet{}, wordSet{"a": {}, "b": {}}}, {distance{}, distance{5}},
	{embedding{Origin{"a"}, &embedding{}}}, {positional{X: 1}}, {struct{}{}}, {struct{ Err error }{errors.New("failed")}},
	{[]any{nil, 1, 1.5, "a", map[string]any{"b": true}}, []any{time.Unix(60, 0)}},
	{cents(1250), cents(-1)}, {colour(1), colour(2)}, {defaults{}, defaults{Tries: 5, Delay: 1}}, {optional{}, optional{&Origin{"a"}}},
}

// Source draws types and their values.
type Source struct {
	*rand.Rand
}

// New returns the Source for a seed.
func New(seed int) Source { return Source{rand.New(rand.NewPCG(uint64(seed), 0))} }

func oneOf[T any](s Source, all ...T) T { return all[s.IntN(len(all))] }

// Type draws a type that nests at most so deep.
func (s Source) Type(depth int) reflect.Type {
	if depth == 0 {
		return reflect.TypeOf(oneOf(s, sampleValues...)[0])
	}
	switch elem := s.Type(s.IntN(depth)); s.IntN(8) {
	case 0:
		return reflect.SliceOf(elem)
	case 1:
		return reflect.ArrayOf(2, elem)
	case 2:
		return reflect.MapOf(oneOf(s, reflect.TypeFor[string](), reflect.TypeFor[int](), reflect.TypeFor[netip.Addr]()), elem)
	case 3:
		return reflect.PointerTo(elem)
	}
	fields := make([]reflect.StructField, 1+s.IntN(4))
	for i := range fields {
		tag := strings.ReplaceAll(oneOf(s, tags...), "#", fmt.Sprint(i))
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: s.Type(s.IntN(depth)), Tag: reflect.StructTag(tag)}
	}
	return reflect.StructOf(fields)
}

// Value draws an addressable value of a type that Type has drawn.
func (s Source) Value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch row := slices.IndexFunc(sampleValues, func(row []any) bool { return reflect.TypeOf(row[0]) == t }); {
	case row >= 0:
		v.Set(reflect.ValueOf(oneOf(s, sampleValues[row]...)))
	case t.Kind() == reflect.Struct:
		for i := range v.NumField() {
			v.Field(i).Set(s.Value(t.Field(i).Type))
		}
	case t.Kind() == reflect.Array:
		for i := range v.Len() {
			v.Index(i).Set(s.Value(t.Elem()))
		}
	case s.IntN(6) == 0: // nil
	case t.Kind() == reflect.Pointer:
		v.Set(s.Value(t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		for range s.IntN(4) {
			v.Set(reflect.Append(v, s.Value(t.Elem())))
		}
	default:
		v.Set(reflect.MakeMap(t))
		for range s.IntN(4) {
			v.SetMapIndex(s.Value(t.Key()), s.Value(t.Elem()))
		}
	}
	return v
}

// serialize writes parsed JSON as another library might.
func (s Source) serialize(parsed any) string {
	var parts []string
	switch v := parsed.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, s.serialize(key)+" : "+s.serialize(v[key]))
		}
		s.Shuffle(len(parts), reflect.Swapper(parts))
		return "{\r\n\t" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, item := range v {
			parts = append(parts, s.serialize(item))
		}
		return " [ " + strings.Join(parts, " ,") + " ] "
	case json.Number:
		return strings.TrimSuffix(string(v), ".0")
	case string:
		for _, unit := range utf16.Encode([]rune(v)) {
			parts = append(parts, fmt.Sprintf(`\u%04x`, unit))
		}
		if s.IntN(2) == 0 {
			return `"` + strings.Join(parts, "") + `"`
		}
	}
	doc, _ := json.Marshal(parsed)
	return string(doc)
}

// Reformatted returns a valid document as another library might write it again.
func (s Source) Reformatted(doc []byte) []byte {
	var parsed any
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	_ = d.Decode(&parsed)
	return []byte(s.serialize(parsed))
}

// Mixed writes v as a person might. It leaves fields out, and gives each key and each value in one of the two forms.
// printed returns the JSON of a pointer's msgpack encoding.
func (s Source) Mixed(v reflect.Value, printed func(any) []byte) []byte {
	_, marshals := reflect.TypeAssert[json.Marshaler](v.Addr())
	var parts [][]byte
	switch kind := v.Kind(); {
	case kind == reflect.Struct && !marshals && v.NumField() > 0 && v.Type().Field(0).IsExported():
		for f, member := range v.Fields() {
			inJSON, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			inGo, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
			key := oneOf(s, cmp.Or(inJSON, f.Name), cmp.Or(inGo, f.Name), cmp.Or(inGo, f.Name), strings.ToLower(f.Name))
			if s.IntN(6) > 0 && key != "-" {
				parts = append(parts, fmt.Appendf(nil, "%q:%s", key, s.Mixed(member, printed)))
			}
		}
		return fmt.Appendf(nil, "{%s}", bytes.Join(parts, []byte(",")))

	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			parts = append(parts, s.Mixed(v.Index(i), printed))
		}
		return fmt.Appendf(nil, "[%s]", bytes.Join(parts, []byte(",")))
	}

	if doc, err := json.Marshal(v.Addr().Interface()); err == nil && s.IntN(2) == 0 {
		return doc
	}
	return printed(v.Addr().Interface())
}
