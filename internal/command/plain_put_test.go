package command

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func TestAPlainPutIsCodedAsAnyTransaction(t *testing.T) {
	for _, keyLen := range []int{1, 127, 128, MaxKey} {
		for _, valueLen := range []int{0, 1, 120, 121, 122, 127, 128, 1 << 14} {
			op := KeyOp{Kind: KeyPut, Key: strings.Repeat("k", keyLen), Value: bytes.Repeat([]byte{0}, valueLen)}
			txn := &Txn{Ops: []KeyOp{op}}
			body := NewCmd(OpTxn, txn).Body
			require.Equal(t, Encode(txn), body)

			key, value, ok := ReadPlainPut(body)
			require.True(t, ok)
			require.Equal(t, op.Key, string(key))
			require.Equal(t, string(op.Value), string(value))
		}
	}
}

func TestNoOtherFieldIsLostInAPlainPut(t *testing.T) {
	set := func(v reflect.Value) {
		switch {
		case v.Kind() == reflect.Slice:
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		case v.Kind() == reflect.String:
			v.SetString("other")
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.SetUint(2)
		}
	}

	inTxn := reflect.TypeFor[Txn]().NumField()
	for i := range inTxn + reflect.TypeFor[KeyOp]().NumField() {
		txn := &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k"}}}
		if i < inTxn {
			set(reflect.ValueOf(txn).Elem().Field(i))
		} else {
			set(reflect.ValueOf(&txn.Ops[0]).Elem().Field(i - inTxn))
		}

		require.Equal(t, Encode(txn), NewCmd(OpTxn, txn).Body, "field %d", i)
		_, _, ok := ReadPlainPut(Encode(txn))
		require.Equal(t, txn.isPlainPut(), ok, "field %d", i)
	}
}

func TestADamagedPlainPutIsReadAsTheGeneralCoderReadsItOrNotAtAll(t *testing.T) {
	whole := Encode(&Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: []byte{0, 0}}}})
	for at := range whole {
		bodies := [][]byte{whole[:at]}
		for b := range 256 {
			changed := slices.Clone(whole)
			changed[at] = byte(b)
			bodies = append(bodies, changed)
		}

		for _, body := range bodies {
			if key, value, ok := ReadPlainPut(body); ok {
				var txn Txn
				require.NoError(t, Decode(body, &txn))
				require.Equal(t, Txn{Ops: []KeyOp{{Kind: KeyPut, Key: string(key), Value: value}}}, txn)
				require.Empty(t, txn.Problem(version.Newest))
			}
		}
	}

	for _, key := range []string{"", strings.Repeat("k", MaxKey+1)} {
		_, _, ok := ReadPlainPut(Encode(&Txn{Ops: []KeyOp{{Kind: KeyPut, Key: key}}}))
		require.False(t, ok)
	}
}
