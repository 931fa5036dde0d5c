package wire

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// Each integer at the edge of any kind is read as each kind. What msgpack makes of it by itself says
// whether there is room.
func TestAnIntegerComesBackTheSameOrNotAtAll(t *testing.T) {
	numbers := []any{uint64(math.MaxUint64), int64(math.MinInt64)}
	for bit := range 63 {
		numbers = append(numbers, uint64(2)<<bit, uint64(2)<<bit-1, int64(1)<<bit-1, int64(-1)<<bit, int64(-1)<<bit-1)
	}
	for _, kind := range []any{0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0)} {
		for _, n := range numbers {
			for _, marshal := range []func(any) ([]byte, error){Marshal, msgpack.Marshal} { // shortest and longest form
				b, err := marshal(n)
				require.NoError(t, err)
				into := reflect.New(reflect.TypeOf(kind))
				require.NoError(t, msgpack.Unmarshal(b, into.Interface()))
				same := fmt.Sprint(n) == fmt.Sprint(into.Elem())
				require.Equal(t, same, Unmarshal(b, into.Interface()) == nil, "%v as %T", n, kind)
			}
		}
	}
}

type Embedded struct{ Inside int8 }

// tenths has an encoding of its own, in which it is larger than its kind.
type tenths int8

func (n tenths) EncodeMsgpack(e *msgpack.Encoder) error { return e.EncodeInt(10 * int64(n)) }

func (n *tenths) DecodeMsgpack(d *msgpack.Decoder) error {
	v, err := d.DecodeInt()
	*n = tenths(v / 10)
	return err
}

// narrow has a small integer in each place where one can stand.
type narrow struct {
	Embedded
	Tagged int8 `msgpack:"t,omitempty,alias:former"`
	List   []*int8
	Array  [2]int8
	Map    map[int8]int8
	Row    struct{ A, B int8 }
	Next   *narrow
	Own    tenths
	Any    any
	Keys   map[any]bool
}

func TestAnIntegerWithoutRoomIsRefusedWhereverItStands(t *testing.T) {
	type m = map[string]any
	for _, c := range []struct {
		value m
		at    string
	}{
		{m{"Inside": 300}, "Inside"},
		{m{"Embedded": m{"Inside": 300}}, "Embedded: Inside"},
		{m{"t": 300}, "t"},
		{m{"former": 300}, "former"},
		{m{"List": []any{1, nil, 300}}, "List"},
		{m{"Array": []int{1, 300}}, "Array"},
		{m{"Map": map[int]int{1: 300}}, "Map"},
		{m{"Map": map[int]int{300: 1}}, "Map"},
		{m{"Row": []int{1, 300}}, "Row"},
		{m{"Gone": []m{{"t": 400}}, "Next": m{"Next": m{"t": 300}}}, "Next: Next: t"},
	} {
		b, err := Marshal(c.value)
		require.NoError(t, err)
		var into narrow
		err = Unmarshal(Canonical(b), &into)
		require.ErrorIs(t, err, ErrMalformed, c.at)
		require.ErrorContains(t, err, c.at+": 300 overflows int8")
		require.Zero(t, into)
	}
	b, err := Marshal(m{"Gone": 300, "Own": 300, "Any": m{"t": 300}, "t": -128})
	require.NoError(t, err)
	var into narrow
	require.NoError(t, Unmarshal(b, &into))
	require.Equal(t, narrow{Own: 30, Any: m{"t": uint16(300)}, Tagged: -128}, into)
}

// An array is a key of a map; the list that it comes back as in an any is none.
func TestWhatTheDecoderPanicsAtIsAnError(t *testing.T) {
	b, err := Marshal(narrow{Keys: map[any]bool{[2]int{1, 2}: true}})
	require.NoError(t, err)
	require.ErrorIs(t, Unmarshal(b, new(narrow)), ErrMalformed)
}

func FuzzFits(f *testing.F) {
	b, err := Marshal(narrow{Tagged: -100, List: []*int8{nil}, Map: map[int8]int8{1: 2}, Next: &narrow{Any: 300}})
	require.NoError(f, err)
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if Check(b, MaxElements) != nil {
			return
		}
		w := cursor{rest: b}
		if w.fit(shapeOf(reflect.TypeFor[narrow]())) == nil {
			require.Empty(t, w.rest)
		}
	})
}

func BenchmarkUnmarshal(b *testing.B) {
	var task struct {
		URL           string
		Width, Height int
	}
	task.URL, task.Width, task.Height = "pictures/cat.png", 640, 480
	encoded, err := Marshal(task)
	require.NoError(b, err)
	b.ReportAllocs()
	for b.Loop() {
		err = Unmarshal(encoded, &task)
	}
	require.NoError(b, err)
}

func TestAnIntegerIsNotRoundedToAFloat(t *testing.T) {
	for _, c := range []struct {
		n, into any
		fits    bool
	}{
		{1 << 24, new(float32), true},
		{-1<<24 - 1, new(float32), false},
		{int64(-1 << 53), new(float64), true},
		{int64(1<<53 + 1), new(float64), false},
		{uint64(math.MaxUint64), new(float64), false},
		{1e300, new(float64), true},
	} {
		b, err := Marshal(c.n)
		require.NoError(t, err)
		require.Equal(t, c.fits, Unmarshal(b, c.into) == nil, "%v as %T", c.n, c.into)
	}
}
