package wire

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type flatSample struct {
	Text    string `msgpack:"t"`
	private int
	Skipped []int `msgpack:"-"`
	I       int
	I8      int8
	I16     int16
	I32     int32
	I64     int64
	U       uint
	U8      uint8
	U16     uint16
	U32     uint32
	U64     uint64
	F       float64
	B       bool
}

// agreesOn checks that Flat either declines b or reads it as the general decoder does.
func agreesOn[T any](t *testing.T, b []byte) (accepted bool) {
	var got, want T
	accepted = FlatOf(reflect.TypeFor[T]()).Unmarshal(b, reflect.ValueOf(&got).Elem())
	err := UnmarshalPayload(b, &want)
	if accepted {
		require.NoError(t, err, "%x", b)
	} else if err != nil || UnmarshalPayload(b, &got) != nil {
		return false
	}
	gotBytes, _ := Marshal(got) // not the values, because NaN differs from itself
	wantBytes, _ := Marshal(want)
	require.Equal(t, wantBytes, gotBytes)
	return accepted
}

func roundTripsFlat[T any](t *testing.T, v T) {
	want, err := Marshal(&v)
	require.NoError(t, err)
	got, ok := FlatOf(reflect.TypeFor[T]()).Marshal(reflect.ValueOf(v))
	if !ok {
		require.Greater(t, len(want), math.MaxUint16)
		return
	}
	require.Equal(t, want, got)
	require.True(t, agreesOn[T](t, got))
}

func FuzzFlatWritesWhatMarshalDoes(f *testing.F) {
	for bit := range 64 {
		for _, n := range []int64{1 << bit, 1<<bit - 1, -1 << bit, -1<<bit - 1} {
			f.Add(n, "x", uint16(n))
		}
	}
	f.Fuzz(func(t *testing.T, n int64, text string, length uint16) {
		text += strings.Repeat("a", max(int(length)-len(text), 0))
		roundTripsFlat(t, flatSample{
			Text: text, private: 1, I: int(n), I8: int8(n), I16: int16(n), I32: int32(n), I64: n,
			U: uint(n), U8: uint8(n), U16: uint16(n), U32: uint32(n), U64: uint64(n), F: math.Float64frombits(uint64(n)), B: n%2 == 0,
		})
		roundTripsFlat(t, text)
		roundTripsFlat(t, n)
		roundTripsFlat(t, struct{}{})
	})
}

func FuzzFlatReadsWhatUnmarshalDoes(f *testing.F) {
	type pair struct {
		A int8
		B string
	}
	for _, v := range []any{
		pair{-3, "b"}, 300, -300, uint64(math.MaxUint64), "text", []byte("text"), nil, 1.5, float32(1), true, []int{}, []any{1, "b"},
		struct{ A, B any }{300, "b"}, struct{ A, B any }{1, 2}, struct{ B, A any }{"b", 1}, struct{ A, B, C any }{1, "b", 3}, struct{ A any }{1},
	} {
		b, err := Marshal(v)
		require.NoError(f, err)
		f.Add(b)
		f.Add(b[:len(b)-1])
		f.Add(append(b, 0))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		agreesOn[pair](t, b)
		agreesOn[string](t, b)
		agreesOn[int64](t, b)
		agreesOn[uint8](t, b)
		agreesOn[float64](t, b)
		agreesOn[bool](t, b)
	})
}

func TestATypeWithAnEncodingOfItsOwnIsNotFlat(t *testing.T) {
	type inner struct{ A int }
	for _, v := range []any{
		time.Time{}, time.Second, []byte{}, &inner{}, struct{ inner }{}, struct{ In inner }{}, struct{ F float32 }{},
		struct {
			A int `msgpack:",omitempty"`
		}{},
		struct {
			_msgpack struct{} `msgpack:",as_array"`
			A        int
		}{},
		struct{ A, B, C, D, E, F, G, H, I, J, K, L, M, N, O, P int }{},
	} {
		require.Nil(t, FlatOf(reflect.TypeOf(v)), "%T", v)
	}
}
