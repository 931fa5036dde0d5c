package wire

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// lateTypes counts the types of usedFlatType. A registration cannot be undone, so each needs a new type.
var lateTypes int

// usedFlatType returns a new type, and a pointer to a value of it that has been through every cache.
func usedFlatType(t *testing.T) (reflect.Type, any) {
	lateTypes++
	tag := reflect.StructTag(fmt.Sprintf(`late:"%d"`, lateTypes))
	typ := reflect.StructOf([]reflect.StructField{{Name: "Text", Type: reflect.TypeFor[string](), Tag: tag}})
	v := reflect.New(typ).Interface()

	require.NoError(t, Travels(typ))
	require.NotNil(t, FlatOf(typ))
	b, err := Marshal(v)
	require.NoError(t, err)
	require.NotEmpty(t, WithoutZeroFields(b, v))
	require.NoError(t, UnmarshalPayload(b, v))
	require.NoError(t, UnmarshalPayload(textForm(plainText, []byte(`{"text":""}`)), v))
	require.NotNil(t, FlatOf(typ))
	return typ, v
}

func TestADecoderThatIsRegisteredAfterTheFirstUseApplies(t *testing.T) {
	typ, v := usedFlatType(t)
	msgpack.Register(reflect.Zero(typ).Interface(), nil, func(d *msgpack.Decoder, v reflect.Value) error {
		v.Field(0).SetString("registered")
		return d.Skip()
	})

	assert.Nil(t, FlatOf(typ))
	require.NoError(t, UnmarshalPayload([]byte("\x81\xa4Text\xa1a"), v))
	assert.Equal(t, "registered", reflect.ValueOf(v).Elem().Field(0).String())
}

func TestAnEncoderThatIsRegisteredAfterTheFirstUseAppliesWhereMsgpackUsesIt(t *testing.T) {
	encode := func(e *msgpack.Encoder, _ reflect.Value) error {
		return e.Encode(map[string]string{"Text": "", "V": "2"})
	}

	typ, v := usedFlatType(t)
	msgpack.Register(v, encode, nil)
	assert.Nil(t, FlatOf(typ))
	b, err := Marshal(v)
	require.NoError(t, err)
	assert.Equal(t, "\xdf\x00\x00\x00\x01\xa1V\xa12", string(WithoutZeroFields(b, v)))

	// msgpack has already bound the pointer's encoder to the default one of the value.
	typ, v = usedFlatType(t)
	msgpack.Register(reflect.Zero(typ).Interface(), encode, nil)
	assert.NotNil(t, FlatOf(typ))
	b, err = Marshal(v)
	require.NoError(t, err)
	assert.Equal(t, "\x81\xa4Text\xa0", string(b))
}

func TestALateCodecIsNoticedWhateverItDoes(t *testing.T) {
	for name, decode := range map[string]func(*msgpack.Decoder, reflect.Value) error{
		"panics":  func(*msgpack.Decoder, reflect.Value) error { panic("no text") },
		"refuses": func(*msgpack.Decoder, reflect.Value) error { return ErrMalformed },
		"delegates": func(d *msgpack.Decoder, _ reflect.Value) error {
			return d.Decode(new(struct{ Text string }))
		},
	} {
		typ, _ := usedFlatType(t)
		msgpack.Register(reflect.Zero(typ).Interface(), nil, decode)
		assert.Nil(t, FlatOf(typ), name)
	}
}
