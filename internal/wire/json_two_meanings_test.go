package wire

import (
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// centsFromEuros is in euros in a caller's JSON.
type centsFromEuros int64

func (c *centsFromEuros) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	var euros int64
	err := jsonv2.UnmarshalDecode(d, &euros)
	*c = centsFromEuros(euros * 100)
	return err
}

func TestTheAdviceForTwoMeaningsReadsEveryStoredValue(t *testing.T) {
	type before struct {
		Note   string
		Amount centsFromEuros
	}
	type after struct {
		Note   string
		Amount centsFromEuros `msgpack:"Amount_"`
	}

	ofCaller := KeepJSON([]byte(`{"Note":"a","Amount":12}`), 1<<20)
	require.ErrorContains(t, UnmarshalPayload(ofCaller, new(before)), "a msgpack tag that is its name and a _")
	ofOldProgram, err := MarshalValue(&before{"a", 1200}, 1<<20)
	require.NoError(t, err)
	for _, stored := range [][]byte{ofCaller, ofOldProgram} {
		var got after
		require.NoError(t, UnmarshalPayload(stored, &got))
		require.Equal(t, after{"a", 1200}, got)
	}

	ofNewProgram, err := MarshalValue(&after{"a", 1200}, 1<<20)
	require.NoError(t, err)
	var got before
	require.NoError(t, UnmarshalPayload(ofNewProgram, &got))
	require.Equal(t, before{"a", 1200}, got)
}
