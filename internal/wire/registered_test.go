package wire

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/vmihailenco/msgpack/v5"
)

func TestATypeWithARegisteredCodecIsNotFlat(t *testing.T) {
	type (
		plain     struct{ Number string }
		encoded   plain
		decoded   plain
		panicking plain
	)
	// These treat the zero value as msgpack does.
	msgpack.Register(encoded{}, func(e *msgpack.Encoder, v reflect.Value) error { return e.Encode(plain(v.Interface().(encoded))) }, nil)
	msgpack.Register(decoded{}, nil, func(d *msgpack.Decoder, v reflect.Value) error {
		return d.Decode((*plain)(v.Addr().Interface().(*decoded)))
	})
	msgpack.Register(panicking{}, nil, func(*msgpack.Decoder, reflect.Value) error { panic("no number") })

	assert.NotNil(t, FlatOf(reflect.TypeFor[plain]()))
	for _, v := range []any{encoded{}, decoded{}, panicking{}} {
		assert.Nil(t, FlatOf(reflect.TypeOf(v)), "%T", v)
	}
}
