package wire

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// errByMethod is what the methods of the types below refuse a value with.
var errByMethod = errors.New("refused by a method")

func refuseIf(bad bool) error {
	if bad {
		return errByMethod
	}
	return nil
}

// streamedEuros is [euros] with the method of encoding/json/v2.
type streamedEuros int64

func (p *streamedEuros) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	var amount float64
	err := jsonv2.UnmarshalDecode(d, &amount)
	*p = streamedEuros(amount * 100)
	return refuseIf(err != nil || amount < 0)
}

// streamedRange checks one field against another.
type streamedRange struct{ Min, Max int }

func (r *streamedRange) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	type plain streamedRange
	return refuseIf(jsonv2.UnmarshalDecode(d, (*plain)(r)) != nil || r.Min > r.Max)
}

// streamedID is a number or a string in JSON.
type streamedID string

func (id *streamedID) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	var v any
	err := jsonv2.UnmarshalDecode(d, &v)
	*id = streamedID(fmt.Sprintf("%T %[1]v", v))
	return refuseIf(err != nil || v == false)
}

// positive has the method of encoding/json.
type positive int

func (p *positive) UnmarshalJSON(b []byte) error {
	return refuseIf(json.Unmarshal(b, (*int)(p)) != nil || *p < 0)
}

// shortCode takes any bytes, but not any text.
type shortCode string

func (c shortCode) MarshalBinary() ([]byte, error)  { return []byte(c), nil }
func (c *shortCode) UnmarshalBinary(b []byte) error { *c = shortCode(b); return nil }
func (c *shortCode) UnmarshalText(b []byte) error   { *c = shortCode(b); return refuseIf(len(b) > 2) }

// ownCodec has a guarded field that only encoding/json sees.
type ownCodec struct{ N positive }

func (c ownCodec) EncodeMsgpack(e *msgpack.Encoder) error {
	return e.Encode(map[string]int{"N": int(c.N)})
}

func (c *ownCodec) DecodeMsgpack(d *msgpack.Decoder) error {
	type plain ownCodec
	return d.Decode((*plain)(c))
}

type differentialLeaf struct {
	reflect.Type
	docs []string // valid, refused and printed ones
}

func leafOf[T any](docs ...string) differentialLeaf {
	return differentialLeaf{reflect.TypeFor[T](), docs}
}

var (
	differentialLeaves = []differentialLeaf{
		leafOf[int](`7`, `7`, `2.0`, `"7"`), leafOf[float32](`0.5`, `{"$float32":0.5}`), leafOf[string](`"a"`, `"\"a\""`),
		leafOf[bool](`true`), leafOf[[]byte](`"YWI="`, `"a b"`), leafOf[any](`1.5`, `{"a":[true]}`),
		leafOf[json.Number](`1.10`, `"2"`), leafOf[json.RawMessage](`{"a":1}`, `"[]"`), leafOf[time.Duration](`5`),
		leafOf[time.Time](`"2030-01-02T15:04:05Z"`, `{"$time":"2030-01-02T15:04:05Z"}`), leafOf[netip.Addr](`"10.0.0.1"`),
		leafOf[streamedEuros](`12`, `12.5`, `-12`), leafOf[streamedRange](`{"Min":1,"Max":2}`, `{"Min":2,"Max":1}`),
		leafOf[streamedID](`7`, `"a"`, `false`), leafOf[positive](`1`, `-1`), leafOf[shortCode](`"ab"`, `"abc"`),
		leafOf[ownCodec](`{"N":1}`, `{"N":-1}`),
	}
	differentialKeys = []differentialLeaf{
		leafOf[string](`"k"`), leafOf[int](`"1"`), leafOf[streamedEuros](`"12"`, `"-12"`), leafOf[shortCode](`"ab"`, `"abc"`),
	}
	differentialTags = []string{
		``, ``, `json:"j#"`, `json:"j#,omitzero"`, `json:"j#,string"`, `json:"j#,case:strict"`, `json:"j_#,case:ignore"`, `json:"twice"`,
		`json:",embed"`, `json:",embed"`, `json:",embed"`, `json:"j#,embed"`, `json:"-" msgpack:"F#"`, `json:"j#" msgpack:"-"`, `msgpack:"m#"`,
	}
)

// documents draws types, and documents that mix the names and values of encoding/json with those that Go prints.
type documents struct {
	*rand.Rand
	fields int
}

func (g *documents) newType(depth int) reflect.Type {
	if depth == 0 {
		return pick(g.Rand, differentialLeaves).Type
	}
	switch g.IntN(8) {
	case 0:
		return reflect.SliceOf(g.newType(depth - 1))
	case 1:
		return reflect.PointerTo(g.newType(depth - 1))
	case 2, 3:
		return reflect.MapOf(pick(g.Rand, differentialKeys[:1+g.IntN(len(differentialKeys))]).Type, g.newType(depth-1))
	}

	fields := make([]reflect.StructField, 1+g.IntN(3))
	for i := range fields {
		g.fields++
		tag := strings.ReplaceAll(pick(g.Rand, differentialTags), "#", fmt.Sprint(g.fields))
		fields[i].Name, fields[i].Tag = fmt.Sprint("F", g.fields), reflect.StructTag(tag)
		fields[i].Type = g.newType(g.IntN(depth))
	}
	return reflect.StructOf(fields)
}

func (g *documents) sample(t reflect.Type, leaves []differentialLeaf) string {
	if i := slices.IndexFunc(leaves, func(l differentialLeaf) bool { return l.Type == t }); i >= 0 {
		return pick(g.Rand, leaves[i].docs)
	}
	return ""
}

func (g *documents) newDocument(t reflect.Type, goNames bool) string {
	switch doc := g.sample(t, differentialLeaves); {
	case g.IntN(20) == 0:
		return "null"
	case doc != "":
		return doc
	case t.Kind() == reflect.Pointer:
		return g.newDocument(t.Elem(), goNames)
	case t.Kind() == reflect.Slice:
		return "[" + g.newDocument(t.Elem(), goNames) + "," + g.newDocument(t.Elem(), goNames) + "]"
	case t.Kind() == reflect.Map:
		return "{" + g.sample(t.Key(), differentialKeys) + ":" + g.newDocument(t.Elem(), goNames) + "}"
	}

	var members []string
	for f := range t.Fields() {
		value := g.newDocument(f.Type, goNames)
		switch {
		case g.IntN(8) == 0:
		case goNames && g.IntN(4) > 0:
			members = append(members, fmt.Sprintf("%q:%s", name(f), value))
		case f.Tag.Get("json") == ",embed" && value[0] == '{' && value != "{}":
			members = append(members, value[1:len(value)-1])
		default:
			key := pick(g.Rand, []string{jsonName(f), jsonName(f), strings.ToUpper(jsonName(f))})
			members = append(members, fmt.Sprintf("%q:%s", key, value))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestCallersJSONAgreesWithEncodingJSON(t *testing.T) {
	var refused, arrived, ambiguous int
	for seed := range uint64(1200) {
		g := documents{Rand: rand.New(rand.NewPCG(seed, 0))}
		typ := g.newType(g.IntN(4))
		for _, goNames := range []bool{false, false, true, true} {
			doc := []byte(g.newDocument(typ, goNames))
			want, got := reflect.New(typ), reflect.New(typ)
			verdict := json.Unmarshal(doc, want.Interface())
			err := UnmarshalPayload(KeepJSON(doc, 1<<20), got.Interface())
			known := json.NewDecoder(bytes.NewReader(doc))
			known.DisallowUnknownFields()

			const where = "seed %d: %s into %v"
			switch {
			case errors.Is(verdict, errByMethod):
				require.ErrorIs(t, err, ErrMalformed, where, seed, doc, typ)
				refused++
			case verdict != nil || known.Decode(reflect.New(typ).Interface()) != nil:
				if err != nil {
					require.NotContains(t, err.Error(), "panicked", where, seed, doc, typ)
				}
			case err != nil:
				require.ErrorIs(t, err, errTwoMeanings, where, seed, doc, typ)
				if pointedTo(typ).Kind() == reflect.Struct && pointedTo(typ).Name() == "" {
					require.Regexp(t, `"[Fm]\d+":|"\$`, string(doc), "it has only the names of JSON: "+where, seed, doc, typ)
				}
				ambiguous++
			default:
				require.Equal(t, withFloats(want), withFloats(got), where, seed, doc, typ)
				arrived++
			}
		}
	}
	require.Greater(t, refused, 500)
	require.Greater(t, arrived, 5*ambiguous)
}

// withFloats returns v with the integers in its interfaces as encoding/json has them.
func withFloats(v reflect.Value) any {
	r := retyper{owns: decodesJSON, convert: func(x any) (any, bool) {
		n, isInteger := x.(int64)
		return float64(n), isInteger
	}}
	r.retype(v.Elem(), 0)
	return v.Interface()
}

func TestTheMethodsAndTagsOfJSONv2Apply(t *testing.T) {
	type refund struct {
		UserID int           `json:"user_id,case:strict"`
		Amount streamedEuros `json:"amount"`
	}
	type address struct{ City string }
	type parcel struct {
		UserID  int            `json:"user_id"`
		Address address        `json:",embed"`
		Rest    map[string]any `json:",embed"`
	}
	type closed struct {
		Count   int
		Address address `json:",embed"`
	}
	type pause struct {
		For time.Duration `json:"wait,format:sec"`
	}
	type login struct {
		UserID int `json:"user_id"`
		From   netip.Addr
	}
	tartu := address{"Tartu"}

	for _, c := range []struct {
		doc     string
		want    any
		refusal string
	}{
		{doc: `{"UserID":7,"amount":12}`, want: refund{7, 1200}},
		{`{"UserID":7,"Amount":12}`, refund{}, twoMeanings},
		{`{"UserID":7,"Amount":-12}`, refund{}, "Amount: this number is not a valid"},
		{`{"USER_ID":7}`, refund{}, `no field "USER_ID"`},

		{doc: `{"user_id":7,"City":"Tartu","floor":3}`, want: parcel{7, tartu, map[string]any{"floor": int64(3)}}},
		{doc: `{"user_id":7.0,"City":"Tartu","floor":3,"Rest":1}`, want: parcel{7, tartu, map[string]any{"floor": int64(3), "Rest": int64(1)}}},
		{`{"UserID":7,"Address":{"City":"Tartu"},"Rest":{"floor":3}}`, parcel{}, twoMeanings},
		{`{"UserID":7,"floor":3}`, parcel{}, twoMeanings},
		{doc: `{"Count":2,"Address":{"City":"Tartu"}}`, want: closed{2, tartu}},
		{doc: `{"Count":2.0,"City":"Tartu"}`, want: closed{2, tartu}},

		{`{"wait":5}`, pause{}, "the option format"},
		{doc: `{"For":5}`, want: pause{5}},

		{`{"From":"none"}`, struct{ From netip.Addr }{}, "From: this string is not a valid netip.Addr"},
		{doc: `{"UserID":7,"From":"ABCD"}`, want: login{7, netip.MustParseAddr("65.66.67.68")}},
	} {
		requireReading(t, KeepJSON([]byte(c.doc), 1<<20), UnmarshalPayload, c.want, c.refusal)
	}

	// What was stored without the mark keeps its meaning.
	requireReading(t, textForm(plainText, []byte(`{"UserID":7,"Amount":12}`)), UnmarshalPayload, refund{7, 12}, "")
	requireReading(t, textForm(plainText, []byte(`{"amount":-12}`)), UnmarshalPayload, refund{Amount: -12}, "")
}
