package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWithoutZeroFieldsDropsOnlyStructFieldsAtZero(t *testing.T) {
	type Extra struct{ Note string }
	type older struct{ A int }
	type newer struct {
		*Extra
		Tagged  string `msgpack:"t"`
		A       int
		When    time.Time
		ID      [16]byte
		Flag    *bool
		Any     any
		Private struct{ n int } `msgpack:",partial"`
	}
	digest := func(v any) string {
		b, err := Marshal(v)
		require.NoError(t, err)
		return string(Canonical(WithoutZeroFields(b, v)))
	}
	for _, same := range [][2]any{
		{older{1}, newer{A: 1}},
		{struct{}{}, newer{Extra: &Extra{}, Private: struct{ n int }{1}}},
		{[]*older{{1}, nil}, []*newer{{A: 1}, nil}},
		{map[int]any{7: older{1}}, map[int]any{7: newer{A: 1}}},
	} {
		require.Equal(t, digest(same[0]), digest(same[1]), "%+v", same)
	}
	seen := map[string]bool{}
	for _, v := range []any{
		newer{}, newer{A: 1}, newer{Tagged: "x"}, newer{Extra: &Extra{"x"}}, newer{When: time.Unix(1, 0)}, newer{ID: [16]byte{1}},
		newer{Flag: new(bool)}, newer{Any: 0}, map[string]int{"a": 0}, map[string]int{"b": 0}, []int{0}, []int{0, 0}, []older{{}}, nil,
	} {
		require.False(t, seen[digest(v)], "%+v", v)
		seen[digest(v)] = true
	}
}
