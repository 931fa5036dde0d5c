package wire

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

type (
	ownDecoder        struct{ N int }
	registeredValue   struct{ N int }
	registeredPointer struct{ N int }
)

func (*ownDecoder) DecodeMsgpack(d *msgpack.Decoder) error { return d.Skip() }

func TestUnknownFieldsAreThoseWhoseDataIsDropped(t *testing.T) {
	skip := func(d *msgpack.Decoder, _ reflect.Value) error { return d.Skip() }
	msgpack.Register(registeredValue{}, nil, skip)
	msgpack.Register(&registeredPointer{}, nil, skip)

	type object = map[string]any
	type Line struct{ Item string }
	type order struct {
		Line
		Note    string `msgpack:"note,omitempty,alias:comment"`
		Ignored int    `msgpack:"-"`
		Next    *order
		Lines   []Line
		ByUser  map[string]*Line
		Any     any
		Own     ownDecoder
		Value   registeredValue
		Pointer *registeredPointer
	}
	priced := object{"Item": "mug", "Price": 3}

	for name, c := range map[string]struct {
		stored object
		want   string
	}{
		"known":        {object{"Item": "mug", "note": "", "comment": "x", "Line": Line{"cup"}, "Next": nil}, ""},
		"maps":         {object{"Any": priced, "ByUser": object{"alice": Line{"mug"}}}, ""},
		"own decoders": {object{"Own": priced, "Value": priced, "Pointer": priced}, ""},
		"zero":         {object{"a": 0, "b": "", "c": false, "d": nil, "e": 0.0, "f": time.Time{}, "g": Line{}, "h": []int{}, "i": [16]byte{}}, ""},
		"scalars":      {object{"a": -1, "b": "x", "c": true, "d": 256, "e": 0.5, "f": time.Unix(0, 0)}, "a b c d e f"},
		"containers":   {object{"a": Line{"mug"}, "b": []int{0}, "c": map[string]struct{}{"x": {}}, "d": map[int]int{7: 0}}, "a b c d"},
		"another case": {object{"item": "mug"}, ""},
		"ignored":      {object{"Ignored": 1}, ""},
		"nested":       {object{"Next": object{"Lines": []any{priced, priced}}, "ByUser": object{"alice": priced}}, "Next.Lines.Price ByUser.Price"},
	} {
		b, err := Marshal(c.stored)
		require.NoError(t, err, name)
		require.NoError(t, Unmarshal(b, new(order)), name)
		assert.ElementsMatch(t, strings.Fields(c.want), UnknownFields(b, reflect.TypeFor[*order]()), name)
	}
}

func BenchmarkUnknownFields(b *testing.B) {
	lines := make([]struct{ Item, Price int }, 20)
	encoded, err := Marshal(lines)
	require.NoError(b, err)

	b.ReportAllocs()
	for b.Loop() {
		UnknownFields(encoded, reflect.TypeOf(lines))
	}
}
