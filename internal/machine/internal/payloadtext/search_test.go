package payloadtext

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
)

func encoded(tb testing.TB, v any) []byte {
	b, err := wire.Marshal(v)
	require.NoError(tb, err)
	return b
}

func TestAPayloadIsSearchedByItsStringsAndIntegers(t *testing.T) {
	// Each value follows tokens of every length, which the scanner must skip exactly.
	before := []any{1.5, float32(2.5), time.Unix(1, 0), time.Unix(1, 1), time.Unix(1<<40, 1), nil, true, make([]bool, 20), make([]bool, 1<<16)}
	plain := encoded(t, before)
	for text, value := range map[string]any{
		"7": 7, "-7": -7, "200": 200, "-100": -100, "4711": 4711, "-4711": -4711, "70000": 70_000, "-70000": -70_000,
		"18446744073709551615": uint64(math.MaxUint64), "-9223372036854775808": int64(math.MinInt64),
		"Müller": "Ms Müller", "long": strings.Repeat("x", 300) + "long", "bytes": []byte("some bytes"),
		"Field": struct{ Field bool }{},
	} {
		require.True(t, Has(slices.Concat(plain, encoded(t, value)), []byte(text), true), text)
		require.False(t, Has(plain, []byte(text), true), text)
	}
}

func TestTheEncodingOfAPayloadIsNotItsText(t *testing.T) {
	require.False(t, Has(encoded(t, []int{'a', 'b'}), []byte("ab"), true))
	require.False(t, Has(encoded(t, []int{'1'}), []byte("1"), true))
	require.False(t, Has(encoded(t, []any{1.5, float32(1.5), time.Unix(0, 0)}), []byte("0"), true))
	require.False(t, Has(encoded(t, []int{47, 11}), []byte("4711"), true))
}

func TestAJSONPayloadIsSearchedAsItWasWritten(t *testing.T) {
	doc := `{"order": 4711}`
	payload := append([]byte{0xc9, 0, 0, 0, byte(4 + len(doc))}, "JJSON"+doc...)
	text, ok := wire.JSONText(payload)
	require.True(t, ok)
	require.Equal(t, doc, string(text))

	require.True(t, Has(payload, []byte(`"order": 4711`), true))
	require.False(t, Has(payload, []byte("JSON"), true))
}

func FuzzPayloadSearch(f *testing.F) {
	f.Add([]byte{0xdb, 0xff, 0xff, 0xff, 0xff, 'a'}, "a", int64(-1))
	f.Add([]byte{0xc9, 0xff}, "47", int64(4711))
	f.Fuzz(func(t *testing.T, data []byte, text string, n int64) {
		Has(data, []byte(text), true) // must end, and not panic

		payload := encoded(t, []any{data, n, "<" + text + ">"})
		require.True(t, Has(payload, []byte(text), true))
		require.True(t, Has(payload, strconv.AppendInt(nil, n, 10), true))
	})
}
