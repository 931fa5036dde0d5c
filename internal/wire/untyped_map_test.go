package wire

import (
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type gridPoint struct{ X, Y int }

func TestAMapInAnInterfaceKeepsKeysOfEveryType(t *testing.T) {
	for _, sent := range []any{
		map[string]int{"a": 1}, map[int]int{17: 2, -300: 3}, map[bool]int{true: 1}, map[float64]int{1.5: 1},
		map[gridPoint]int{{1, 2}: 3, {4, 5}: 6}, map[[2]int]int{{1, 2}: 3}, map[time.Time]int{time.Unix(5, 0): 1},
		map[netip.Addr]int{netip.IPv6Loopback(): 1}, map[any]int{"a": 1, int8(2): 2, "c": 3}, []map[int]map[int]int{{1: {2: 3}}},
	} {
		b, err := Marshal(&sent)
		require.NoError(t, err)
		var untyped any
		require.NoError(t, Unmarshal(b, &untyped), "%T", sent)
		b, err = Marshal(&untyped)
		require.NoError(t, err)
		typed := reflect.New(reflect.TypeOf(sent))
		require.NoError(t, Unmarshal(b, typed.Interface()))
		require.Equal(t, sent, typed.Elem().Interface())
	}
}

func TestInterfaceKeysAreRefusedOnlyIfTheyCannotBeRead(t *testing.T) {
	check := func(v any) error {
		_, err := MarshalValue(v, math.MaxInt)
		return err
	}
	require.NoError(t, check(&map[any]int{1: 1, "a": 2}))
	require.NoError(t, check(map[string]any{"a": map[any]int{gridPoint{}: 1}}))
	require.ErrorContains(t, check(map[any]int{gridPoint{}: 1}), "concrete type")
	require.ErrorContains(t, check(&map[[1]struct{ K any }]int{{{gridPoint{}}}: 1}), "concrete type")
}
