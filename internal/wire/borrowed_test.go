package wire

import (
	"math"
	"reflect"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

type (
	// Beside has the methods of its UUID.
	Beside[T any] struct {
		uuid.UUID
		Other T
	}
	ownMethods[T any] struct {
		uuid.UUID
		Other T
	}
	ownEncoder struct {
		uuid.UUID
		Other int
	}
)

func (ownMethods[T]) MarshalText() ([]byte, error) { return nil, nil }
func (*ownMethods[T]) UnmarshalText([]byte) error  { return nil }
func (ownEncoder) MarshalText() ([]byte, error)    { return nil, nil }

func TestAnyKindOfFieldBesideAnEmbeddedEncoderIsRefused(t *testing.T) {
	for _, v := range []any{
		Beside[uuid.UUID]{}, Beside[time.Time]{}, Beside[map[string]int]{}, Beside[any]{}, Beside[struct{ N int }]{},
		struct{ Beside[int] }{},
		struct{ *Beside[int] }{},
		struct {
			time.Time // whose binary form wins
			uuid.UUID
		}{},
		struct {
			ownMethods[int]
			Other int
		}{},
		struct {
			uuid.UUID
			other [2]int
		}{},
		ownEncoder{},
	} {
		require.ErrorContains(t, Travels(reflect.TypeOf(v)), "embeds alone", "%T", v)
		_, err := MarshalValue([]any{v}, math.MaxInt)
		require.ErrorContains(t, err, "embeds alone", "%T in an interface", v)
	}
}

func TestAnEmbeddedEncoderThatLosesNothingIsAccepted(t *testing.T) {
	type cached struct {
		uuid.UUID
		text string //nolint:unused // it would be lost
	}
	for _, v := range []any{
		Beside[struct{}]{}, Beside[*sync.Mutex]{}, ownMethods[uuid.UUID]{}, struct{ ownMethods[*int] }{},
		struct {
			uuid.UUID
			Cache [2]int `msgpack:"-"`
			cache [2]int `json:"-"`
		}{},
		struct {
			ID cached `msgpack:",partial"`
		}{},
	} {
		require.NoError(t, Travels(reflect.TypeOf(v)), "%T", v)
	}
}

func TestARegisteredCodecReplacesPromotedMethods(t *testing.T) {
	type registered Beside[int]
	msgpack.Register(registered{},
		func(e *msgpack.Encoder, v reflect.Value) error { return e.EncodeInt(v.Field(1).Int()) },
		func(d *msgpack.Decoder, v reflect.Value) error { return d.DecodeValue(v.Field(1)) })

	require.NoError(t, Travels(reflect.TypeFor[registered]()))
	arrives(t, registered{Other: 7}, registered{Other: 7})
}
