package stored

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
)

// fill sets every field to a value other than zero.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf('x').Convert(v.Type()))
	}
}

func TestEveryFieldOfATaskIsStored(t *testing.T) {
	var task Task
	fill(reflect.ValueOf(&task).Elem())
	got, err := Decode(task.Encode())
	require.NoError(t, err)
	require.Equal(t, &task, got, "a new field needs a new format")
}

func TestTheEncodingIsFixedAndDamageIsDetected(t *testing.T) {
	task := Task{Queue: "q", Made: 1, Need: 3, Once: command.OnceKey{Key: "k", Digest: []byte("d")}, Saga: []byte("s"),
		Spec: command.TaskSpec{Payload: []byte("p"), Delay: 2, Priority: 4, Carry: "c", Debounce: command.Debounce{Replace: true}}}
	b := task.Encode()
	require.Equal(t, "030171017002040000000000000000000000020163010100000000000203016b016401735271383e", hex.EncodeToString(b))
	for i := range b {
		flipped := slices.Clone(b)
		flipped[i] ^= 4
		for _, damaged := range [][]byte{b[:i], flipped} {
			_, err := Decode(damaged)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	}
}
