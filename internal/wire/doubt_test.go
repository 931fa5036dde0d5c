package wire_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
)

type euroCents int

func (c *euroCents) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(c))
	*c *= 100
	return err
}

func TestJSONIsInDoubtOnlyWhereGoNotationBypassesTheType(t *testing.T) {
	type line struct {
		Price euroCents `json:"price"`
	}
	type Audit struct{ Admin bool }
	type order struct {
		Lines []line    `json:"lines"`
		At    time.Time `json:"at"`
		Audit `json:"-"`
	}
	const at = `"At": {"$time": "2030-01-02T15:04:05Z"}`
	for doc, want := range map[string]wire.Doubt{
		`{"lines": [{"price": 12}], "at": "2030-01-02T15:04:05Z"}`: {},
		`{"Lines": [], "Admin": false, ` + at + `}`:                {},
		`{"Lines": [], "Admin": true, ` + at + `}`:                 {Kind: wire.HiddenSet, Field: "Admin"},
		`{"Lines": [{"Price": 12}], "Admin": false, ` + at + `}`:   {Kind: wire.MethodSkipped, Field: "Lines.Price"},
	} {
		converted, _, err := wire.ConvertJSON([]byte(doc))
		require.NoError(t, err)
		for _, b := range [][]byte{wire.KeepJSON([]byte(doc), 1<<20), wire.MarkJSON(converted)} {
			var o order
			got, err := wire.ReadPayload(b, &o)
			require.NoError(t, err)
			require.Equal(t, want, got, doc)
			require.Equal(t, want.Kind == wire.MethodSkipped, len(o.Lines) > 0 && o.Lines[0].Price == 12, doc)
		}
	}
}

func TestAGoPayloadIsInDoubtOnlyIfItSharesNoField(t *testing.T) {
	type resize struct {
		Image string `msgpack:"Image,alias:Picture"`
	}
	for _, c := range []struct {
		payload map[string]string
		into    any
		doubt   bool
	}{
		{map[string]string{"To": "a"}, new(resize), true},
		{map[string]string{"To": "a"}, new(*resize), true},
		{map[string]string{"To": "a", "Image": ""}, new(resize), false},
		{map[string]string{"Picture": ""}, new(resize), false},
		{map[string]string{}, new(resize), false},
		{map[string]string{"To": "a"}, new(struct{}), false},
	} {
		b, err := wire.Marshal(c.payload)
		require.NoError(t, err)
		got, err := wire.ReadPayload(b, c.into)
		require.NoError(t, err)
		require.Equal(t, c.doubt, got.Kind == wire.NoSharedField, "%+v", c)
	}
}
