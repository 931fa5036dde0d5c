package inspect

import (
	"encoding/json"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/wire"
)

type everything struct {
	Text   string
	Big    uint64
	Small  int8
	Whole  float64
	Inf    float64
	Single float32
	Bytes  []byte
	Addr   netip.Addr
	At     time.Time
	ByID   map[int]string
	Clash  map[string]int
	List   []bool
	None   *int
}

func TestAPayloadSurvivesJSON(t *testing.T) {
	want := everything{
		Text: "<é>\x1b\u009b", Big: math.MaxUint64, Small: -5, Whole: 2, Inf: math.Inf(-1), Single: 0.1, Bytes: []byte{0, 255},
		Addr: netip.MustParseAddr("127.0.0.1"), At: time.Unix(1893456000, 5), ByID: map[int]string{7: "x"},
		Clash: map[string]int{"$time": 1}, List: []bool{true},
	}
	data, err := wire.Marshal(want)
	require.NoError(t, err)
	doc := ToJSON(data)
	require.Equal(t, `{"Text":"<é>\u001b\u009b","Big":18446744073709551615,"Small":-5,"Whole":2.0,"Inf":{"$float64":"-Inf"},`+
		`"Single":{"$float32":0.1},"Bytes":{"$binary":"AP8="},"Addr":{"$binary":"fwAAAQ=="},"At":{"$time":"2030-01-01T00:00:00.000000005Z"},`+
		`"ByID":{"$map":[[7,"x"]]},"Clash":{"$map":[["$time",1]]},"List":[true],"None":null}`, string(doc))

	data, err = fromJSON(append([]byte("\ufeff"), doc...))
	require.NoError(t, err)
	var got everything
	require.NoError(t, wire.Unmarshal(data, &got))
	require.Equal(t, want, got)
}

func TestBadJSONNamesItsFault(t *testing.T) {
	for doc, want := range map[string]string{
		"":                         "empty",
		`{"a":`:                    "unexpected EOF",
		`{"a"}`:                    "not valid JSON",
		`{a:1}`:                    "not valid JSON",
		`1 2`:                      "text follows",
		"\"\xff\"":                 "not UTF-8",
		`18446744073709551616`:     "64-bit integer",
		`1e999`:                    "float64",
		`{"$time":"soon"}`:         "$time: it needs a time",
		`{"$binary":5}`:            "base64",
		`{"$map":[[1]]}`:           "pairs",
		`{"$float32":1e99}`:        "range",
		`{"$msgpack":"kw=="}`:      "malformed",
		strings.Repeat("[", 10000): "nests",
	} {
		_, err := fromJSON([]byte(doc))
		require.ErrorIs(t, err, consensus.ErrInvalid, "%.20q", doc)
		require.ErrorContains(t, err, want, "%.20q", doc)
	}
}

func FuzzToJSON(f *testing.F) {
	for _, seed := range []string{
		"\xc1", "\xdd\xff\xff\xff\xff", "\x01\x02", "\xd4\x05\x00", "\xd4\xff\x00", "\xa1\xff", "\x82\xa1a\x01\xa1a\x02", "\x81\x90\x80",
		"\xc7\x0c\xff\x00\x00\x00\x00\x7f\xff\xff\xff\xff\xff\xff\xff", "\xc4\x00", "\xcb\x80\x00\x00\x00\x00\x00\x00\x00", strings.Repeat("\x91", 99) + "\x00",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		doc := ToJSON(data)
		require.Equal(t, len(data) > 0, json.Valid(doc), "%s", doc)
		if wire.Check(data, wire.MaxElements) == nil {
			again, err := fromJSON(doc)
			require.NoError(t, err)
			require.Equal(t, string(doc), string(ToJSON(again)))
		}
	})
}

func fromJSON(doc []byte) ([]byte, error) {
	doc, err := CheckPrinted(doc)
	if err != nil {
		return nil, err
	}
	b, _, err := wire.ConvertJSON(doc)
	return b, err
}
