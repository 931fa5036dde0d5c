package wire

import (
	"bytes"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type base struct {
	ID   int
	Name string
}

// msgpack encodes the fields of an embedded struct beside the others. Two of one name are written
// both, and read into one of them.
func TestTwoFieldsOfOneNameDoNotTravel(t *testing.T) {
	for _, bad := range []any{
		struct {
			base
			Name string
		}{},
		struct {
			*base
			ID string
		}{},
		struct {
			A int
			B int `msgpack:"A"`
		}{},
		struct {
			Name string
			base `msgpack:",inline"`
		}{},
		[]struct {
			In struct {
				base
				ID int
			}
		}{},
	} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "two fields", "%T", bad)
	}
	for _, good := range []any{
		struct {
			base
			Other string
		}{base{1, "a"}, "b"},
		struct {
			Name string
			base // msgpack keeps it apart by itself
		}{"b", base{1, "a"}},
		struct {
			base
			Name string `msgpack:"name"`
		}{base{1, "a"}, "b"},
		struct {
			base `msgpack:",noinline"`
			Name string
		}{base{1, "a"}, "b"},
		struct {
			base
			Name string `msgpack:"-"`
		}{base: base{1, "a"}},
	} {
		require.NoError(t, Travels(reflect.TypeOf(good)), "%T", good)
		b, err := Marshal(good)
		require.NoError(t, err)
		back := reflect.New(reflect.TypeOf(good))
		require.NoError(t, Unmarshal(b, back.Interface()))
		require.Equal(t, good, back.Elem().Interface())
	}
}

// The decoder panics where it would have to make one, in the middle of a Get.
func TestAnEmbeddedPointerThatCannotBeSetDoesNotTravel(t *testing.T) {
	type part struct {
		*base
		Other int
	}
	require.ErrorContains(t, Travels(reflect.TypeFor[part]()), "part.base")
	require.ErrorContains(t, Travels(reflect.TypeFor[[]part]()), "part.base")
	type Base struct{ ID int }
	require.NoError(t, Travels(reflect.TypeFor[struct {
		*Base
		Other int
	}]()))
}

type (
	count  int
	labels []string
)

func TestAnEmbeddedValueThatCannotBeSetDoesNotTravel(t *testing.T) {
	for _, bad := range []any{struct{ count }{}, struct{ labels }{}, struct{ error }{}} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "no decoder", "%T", bad)
	}
	type Count int
	require.NoError(t, Travels(reflect.TypeFor[struct{ Count }]()))
}

// It was looked for at the outside alone, and a number in a field of such a type came back as 0.
func TestWhatHasNoExportedFieldDoesNotTravelWhereverItStands(t *testing.T) {
	for _, bad := range []any{struct{ N atomic.Int64 }{}, []*atomic.Bool{}, map[string]bytes.Buffer{}, errors.New("a")} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "no exported field", "%T", bad)
	}
	for _, good := range []any{
		struct{}{}, map[string]struct{}{}, &struct {
			sync.Mutex
			N int
		}{},
	} {
		require.NoError(t, Travels(reflect.TypeOf(good)), "%T", good)
	}
}

type level int

func (level) MarshalText() ([]byte, error) { return []byte("high"), nil }

type mixed struct{ N int }

func (mixed) MarshalBinary() ([]byte, error) { return nil, nil }
func (mixed) MarshalText() ([]byte, error)   { return nil, nil }
func (*mixed) UnmarshalText([]byte) error    { return nil }

// Many types print themselves by MarshalText and read nothing back.
func TestWhatEncodesItselfAndDecodesItselfNotDoesNotTravel(t *testing.T) {
	for _, bad := range []any{level(1), struct{ L level }{}, map[level]int{}, []*level{}, mixed{}} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "both", "%T", bad)
	}
	for _, good := range []any{time.Time{}, net.IP{}, netip.Addr{}, &big.Int{}, slog.LevelInfo, struct{ Err error }{}} {
		require.NoError(t, Travels(reflect.TypeOf(good)), "%T", good)
	}
}

func TestWhatEncodesItselfByPointer(t *testing.T) {
	type place struct{ At url.URL }
	here := place{url.URL{Scheme: "http", Host: "a", Path: "/b"}}
	b, err := Marshal(here)
	require.NoError(t, err)
	var back place
	require.NoError(t, Unmarshal(b, &back))
	require.Equal(t, here, back)

	for _, bad := range []any{map[string]big.Int{}, map[string]place{}, map[string][1]place{}} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "map", "%T", bad)
	}
	for _, good := range []any{map[string]*big.Int{}, map[string][]place{}, []place{}, place{}} {
		require.NoError(t, Travels(reflect.TypeOf(good)), "%T", good)
	}
}

type ring struct{ Next *ring }

// It was the end of the process: a full stack is no panic that anybody could recover from.
func TestAValueThatContainsItselfIsAnError(t *testing.T) {
	r := &ring{}
	r.Next = r
	_, err := Marshal(r)
	require.ErrorIs(t, err, ErrTooLarge)
	list := []any{nil}
	list[0] = list
	_, err = Marshal(struct{ List []any }{list})
	require.ErrorIs(t, err, ErrTooLarge)
	_, err = Marshal(&ring{&ring{}})
	require.NoError(t, err)
}

// Pointers alone write nothing that the encoder could be stopped by.
func TestWhatStandsInAnInterfaceMayContainItself(t *testing.T) {
	var self any
	self = &self
	tree := any(1)
	for range 40 {
		tree = []any{tree, tree}
	}
	for _, bad := range []any{
		&self, struct{ In any }{self}, map[string]any{"a": []any{self}}, map[any]int{self: 1}, tree,
		[]any{Egg{}}, struct{ In any }{map[string]*Hen{}},
	} {
		_, err := Marshal(bad)
		require.ErrorIs(t, err, ErrTooLarge, "%T", bad)
	}
	// What can be decoded can be encoded.
	list := make([]any, MaxElements)
	for i := range list {
		list[i] = &map[string]int{}
	}
	deep := any(1)
	for range MaxDepth {
		deep = &[]any{deep}
	}
	for _, good := range []any{list, deep, struct{ Err error }{errors.New("a")}, struct{ In any }{}} {
		b, err := Marshal(good)
		require.NoError(t, err)
		require.NoError(t, Check(b, MaxElements))
	}
}

type (
	Egg struct {
		*Hen
		Size int
	}
	Hen struct {
		*Egg
		Name string
	}
	Doll struct{ *Doll }
)

// Its fields have no end, and the encoder looks for that until the stack is full.
func TestStructsThatEmbedOneAnotherDoNotTravel(t *testing.T) {
	for _, bad := range []any{Egg{}, Doll{}, []Hen{}, struct{ In struct{ Hen } }{}} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "circle", "%T", bad)
	}
	type tree struct {
		Left, Right *tree
	}
	require.NoError(t, Travels(reflect.TypeFor[tree]()))
	type Shell struct {
		*Hen `msgpack:"-"`
		Size int
	}
	require.NoError(t, Travels(reflect.TypeFor[Shell]()))
}

type (
	event struct {
		time.Time
		Room string
	}
	price struct {
		*big.Int
		Unit string
	}
	day   struct{ time.Time }
	visit struct {
		time.Time
		Room string
	}
)

func (v visit) MarshalText() ([]byte, error) { return []byte(v.Format(time.RFC3339) + v.Room), nil }

func (v *visit) UnmarshalText(b []byte) (err error) {
	at := len("2006-01-02T15:04:05Z")
	v.Room = string(b[at:])
	v.Time, err = time.Parse(time.RFC3339, string(b[:at]))
	return err
}

func (v visit) MarshalBinary() ([]byte, error)  { return v.MarshalText() }
func (v *visit) UnmarshalBinary(b []byte) error { return v.UnmarshalText(b) }

// It has the methods of the time, which know nothing of the room.
func TestAStructThatIsWrittenAsWhatItEmbedsDoesNotTravel(t *testing.T) {
	for _, bad := range []any{event{}, price{}, []event{}, struct{ Next *event }{}} {
		require.ErrorContains(t, Travels(reflect.TypeOf(bad)), "embeds alone", "%T", bad)
	}
	for _, good := range []any{day{time.Unix(5, 0).UTC()}, visit{time.Unix(5, 0).UTC(), "attic"}} {
		require.NoError(t, Travels(reflect.TypeOf(good)), "%T", good)
		b, err := Marshal(good)
		require.NoError(t, err)
		back := reflect.New(reflect.TypeOf(good))
		require.NoError(t, Unmarshal(b, back.Interface()))
		require.Equal(t, good, back.Elem().Interface())
	}
}

// The decoder takes the name of an embedded struct for all of it.
func TestAFieldWithTheNameOfItsEmbeddedStructDoesNotTravel(t *testing.T) {
	type ID struct{ ID int }
	require.ErrorContains(t, Travels(reflect.TypeFor[struct{ ID }]()), `"ID"`)
	require.NoError(t, Travels(reflect.TypeFor[struct {
		ID `msgpack:"whole"`
	}]()))
}
