package inspect_test

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

type Audit struct {
	By string `json:"created_by"`
}

type orderLine struct {
	Price float32 `json:"unit_price"`
}

type taggedOrder struct {
	Audit
	UserID int64 `json:"user_id,string"`
	To     string
	Due    *time.Time        `json:"due"`
	Lines  []orderLine       `json:"lines" msgpack:"l"`
	ByID   map[int]orderLine `json:"by_id"`
	Blob   []byte            `json:"blob"`
	Addr   netip.Addr        `json:"addr"`
	Raw    json.RawMessage   `json:"raw"`
	Extra  any               `json:"extra"`
}

func decodeOrder(t *testing.T, doc string) (o taggedOrder, err error) {
	b, _, err := wire.ConvertJSON([]byte(doc))
	require.NoError(t, err)
	err = wire.UnmarshalPayload(wire.MarkJSON(b), &o)
	return o, err
}

func TestAWorkerReadsAPayloadAsEncodingJSONWritesIt(t *testing.T) {
	t.Parallel()
	want := taggedOrder{
		Audit: Audit{"ada"}, UserID: 1 << 60, To: "x", Due: new(time.Unix(2e9, 0)), Lines: []orderLine{{0.1}}, ByID: map[int]orderLine{7: {2}},
		Blob: []byte{0, 255}, Addr: netip.MustParseAddr("2001:db8::1234:56"), Raw: json.RawMessage(`{"a":1}`), Extra: "text",
	}
	plain, err := json.Marshal(want)
	require.NoError(t, err)
	stored, err := wire.Marshal(want)
	require.NoError(t, err)
	for _, doc := range [][]byte{plain, inspect.ToJSON(stored)} {
		got, err := decodeOrder(t, string(doc))
		require.NoError(t, err, "%s", doc)
		require.Equal(t, want, got, "%s", doc)
	}
}

func TestAJSONPayloadThatWouldBeReadInPartNamesTheField(t *testing.T) {
	t.Parallel()
	for doc, want := range map[string]string{
		`{"to": "x", "usr_id": 1}`:             `no field "usr_id"`,
		`{"lines": [{"cost": 1}]}`:             `no field "cost"`,
		`{"lines": [{}, {"unit_price": "1"}]}`: "lines: element 1: unit_price: ",
		`{"due": "tomorrow"}`:                  "due: ",
		`{"user_id": 1.5}`:                     "user_id: this number is not a valid int",
		`[]`:                                   "this array is not a valid inspect_test.taggedOrder",
		`{"lines": [[]]}`:                      "lines: element 0: this array",
		`{"To": "x", "to": "y"}`:               "To is given twice",
	} {
		_, err := decodeOrder(t, doc)
		require.ErrorContains(t, err, want)
	}
}

func TestThePayloadOfAProgramMayHaveUnknownFields(t *testing.T) {
	t.Parallel()
	decode := func(v map[string]any) error {
		b, err := wire.Marshal(v)
		require.NoError(t, err)
		return wire.UnmarshalPayload(b, new(taggedOrder))
	}
	require.NoError(t, decode(map[string]any{"New": 1, "To": "x"}))
	require.ErrorContains(t, decode(map[string]any{"New": 1, "To": true}), "To: ")
}
