package inspect

import (
	"bytes"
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
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/wire"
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

type embedding struct {
	Origin
	Next *embedding
}

type Origin struct{ Host string }

type positional struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	X, Y     int
}

// sampleValues has a row for each type that generated types are built from. The notations differ
// visibly for all but the last, if they differ at all.
var sampleValues = [][]any{
	{true, false}, {0, -5, math.MaxInt}, {uint64(math.MaxUint64), uint64(1)}, {int16(-300)}, {time.Second},
	{0.0, 2.0, 0.1, 1e17, 1e20, 1e300, math.Inf(1)}, {float32(0.1), float32(3)},
	{"", "abcd", "<é\u2028😀\"/\n", "\xff", "$time"}, {json.Number("1.10")},
	{[]byte(nil), []byte{}, []byte("abcd"), []byte("a b"), []byte{0, 255}}, {[4]byte{}, [4]byte{'a', 'b', 'c', 'd'}},
	{time.Time{}, time.Unix(60, 5)}, {big.NewInt(7), new(big.Int).Lsh(big.NewInt(1), 90), (*big.Int)(nil)}, {big.NewRat(1, 3)},
	{netip.Addr{}, netip.MustParseAddr("65.66.67.68"), netip.MustParseAddr("::1")}, {net.ParseIP("192.0.2.1")}, {&url.URL{Path: "/a"}},
	{json.RawMessage(`{"order": 7}`), json.RawMessage(`[1]`), json.RawMessage(`"text"`)},
	{period{}, period{time.Minute}}, {wordSet{}, wordSet{"a": {}, "b": {}}}, {distance{}, distance{5}},
	{embedding{Origin{"a"}, &embedding{}}}, {positional{X: 1}}, {struct{}{}}, {struct{ Err error }{errors.New("failed")}},
	{[]any{nil, 1, 1.5, "a", map[string]any{"b": true}}, []any{time.Unix(60, 0)}},
	{cents(1250), cents(-1)},
}

// payloadSource draws types and their values.
type payloadSource struct {
	*rand.Rand
	ambiguous bool // it may draw parts that only the rest of a document shows to be in Go notation
}

func oneOf[T any](s payloadSource, all ...T) T { return all[s.IntN(len(all))] }

func (s payloadSource) drawType(depth int) reflect.Type {
	if depth == 0 {
		if s.ambiguous {
			return reflect.TypeOf(oneOf(s, sampleValues...)[0])
		}
		return reflect.TypeOf(oneOf(s, sampleValues[:len(sampleValues)-1]...)[0])
	}
	switch elem := s.drawType(s.IntN(depth)); s.IntN(8) {
	case 0:
		return reflect.SliceOf(elem)
	case 1:
		return reflect.ArrayOf(2, elem)
	case 2:
		return reflect.MapOf(oneOf(s, reflect.TypeFor[string](), reflect.TypeFor[int](), reflect.TypeFor[netip.Addr]()), elem)
	case 3:
		// Behind two pointers, encoding/json also wins for bytes and interfaces that fit both notations.
		if s.ambiguous || elem.Kind() != reflect.Pointer {
			return reflect.PointerTo(elem)
		}
	}
	fields := make([]reflect.StructField, 1+s.IntN(4))
	for i := range fields {
		tags := []string{"", "", `json:"f#"`, `json:"other#,omitempty"`, `msgpack:"m#"`, `msgpack:",omitempty"`, `json:"same#" msgpack:"same#"`, `json:",string"`}
		if s.ambiguous {
			tags = append(tags, `json:"-"`)
		}
		tag := strings.ReplaceAll(oneOf(s, tags...), "#", fmt.Sprint(i))
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: s.drawType(s.IntN(depth)), Tag: reflect.StructTag(tag)}
	}
	return reflect.StructOf(fields)
}

func (s payloadSource) drawValue(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch row := slices.IndexFunc(sampleValues, func(row []any) bool { return reflect.TypeOf(row[0]) == t }); {
	case row >= 0:
		v.Set(reflect.ValueOf(oneOf(s, sampleValues[row]...)))
	case t.Kind() == reflect.Struct:
		for i := range v.NumField() {
			v.Field(i).Set(s.drawValue(t.Field(i).Type))
		}
	case t.Kind() == reflect.Array:
		for i := range v.Len() {
			v.Index(i).Set(s.drawValue(t.Elem()))
		}
	case s.IntN(6) == 0: // nil
	case t.Kind() == reflect.Pointer:
		v.Set(s.drawValue(t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		for range s.IntN(4) {
			v.Set(reflect.Append(v, s.drawValue(t.Elem())))
		}
	default:
		v.Set(reflect.MakeMap(t))
		for range s.IntN(4) {
			v.SetMapIndex(s.drawValue(t.Key()), s.drawValue(t.Elem()))
		}
	}
	return v
}

// serialize writes parsed JSON as another library might.
func (s payloadSource) serialize(parsed any) string {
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

func readDocument(doc string, into any) error {
	return wire.UnmarshalPayload(wire.KeepJSON([]byte(doc), 1<<20), into)
}

func TestAGoPayloadThatIsPassedOnAsJSONKeepsItsValue(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	seeds, tested := testsize.Pick(1000, 50_000), 0
	for seed := range seeds {
		s := payloadSource{rand.New(rand.NewPCG(uint64(seed), 0)), seed%2 == 0}
		typ := s.drawType(s.IntN(4))
		if s.ambiguous {
			typ = reflect.StructOf([]reflect.StructField{{Name: "Body", Type: typ, Tag: `json:"body"`}})
		}
		want := reflect.New(typ).Interface()
		stored, err := wire.Marshal(s.drawValue(typ).Addr().Interface())
		if err != nil || wire.Travels(typ) != nil || wire.UnmarshalPayload(stored, want) != nil {
			continue
		}
		tested++
		var parsed any
		d := json.NewDecoder(bytes.NewReader(ToJSON(stored)))
		d.UseNumber()
		require.NoError(t, d.Decode(&parsed))
		for _, doc := range []string{string(ToJSON(stored)), s.serialize(parsed)} {
			got := reflect.New(typ).Interface()
			require.NoError(t, readDocument(doc, got), "seed %d: %s", seed, doc)
			require.Equal(t, want, got, "seed %d: %s", seed, doc)
		}
	}
	require.Greater(t, tested, seeds*9/10)
}

func TestTheWholeDocumentDecidesItsNotation(t *testing.T) {
	t.Parallel()
	type untagged struct {
		Price  cents
		Body   json.RawMessage
		Hidden bool `json:"-"`
	}
	type renamed struct {
		Price cents           `json:"price"`
		Body  json.RawMessage `json:"body"`
	}
	type swapped struct {
		A int `json:"B"`
		B int `json:"A"`
	}
	type timed struct {
		Every period `json:"every"`
		Added int
	}
	for _, c := range []struct {
		doc  string
		want any
	}{
		{`{"Price":20,"Body":"7","Hidden":true}`, untagged{2000, []byte(`"7"`), false}},
		{`{"Price":20,"Body":"{}","Hidden":true}`, untagged{20, []byte(`{}`), true}},
		{`{"Body":"{}"}`, untagged{Body: []byte(`"{}"`)}},
		{`{"price":20,"body":"{}"}`, renamed{2000, []byte(`"{}"`)}},
		{`{"Price":20.0,"Body":"7"}`, renamed{20, []byte(`7`)}},
		{`{"Price":20,"Body":null}`, renamed{20, nil}},
		{`{"Price":20,"Body":{}}`, renamed{2000, []byte(`{}`)}},
		{`{"Price":20,"Body":"text"}`, renamed{2000, []byte(`"text"`)}},
		{`{"Price":20}`, renamed{Price: 2000}},
		{`{"Body":"{}"}`, renamed{Body: []byte(`{}`)}},
		{`{"A":1,"B":2}`, swapped{2, 1}},
		{`{"Every":{"Duration":5}}`, timed{Every: period{5}}},
	} {
		got := reflect.New(reflect.TypeOf(c.want))
		require.NoError(t, readDocument(c.doc, got.Interface()), c.doc)
		require.Equal(t, c.want, got.Elem().Interface(), c.doc)
	}
	require.Error(t, readDocument(`{"Price":-1,"Body":null,"Hidden":false}`, new(untagged)), "a method's check was bypassed")
}
