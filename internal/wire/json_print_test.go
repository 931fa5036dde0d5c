package wire

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAMapThatNoObjectCanHoldIsPrintedAsPairs(t *testing.T) {
	for stored, want := range map[string]string{
		"\x82\xa1a\x01\xa1b\x80":                       `{"a":1,"b":{}}`,
		"\x83\xa1a\x01\xa1b\x02\xa1a\x03":              `{"$map":[["a",1],["b",2],["a",3]]}`,
		"\x81\xa5$time\xa0":                            `{"$map":[["$time",""]]}`,
		"\x82\xa1a\x81\x01\x81\x02\xc0\xa1b\x91\xc3":   `{"a":{"$map":[[1,{"$map":[[2,null]]}]]},"b":[true]}`,
		"\x82\x81\xa1k\x01\xa1v\xa1b\x81\xa1c\xd0\xfe": `{"$map":[[{"k":1},"v"],["b",{"c":-2}]]}`,
	} {
		require.Equal(t, want, string(Print([]byte(stored))))
	}
}

type printedLine struct {
	SKU   string
	Count int
	Price float64
	At    time.Time
	Tags  map[string]string
}

func printedOrder(lines int) (order []printedLine) {
	for i := range lines {
		order = append(order, printedLine{fmt.Sprint("sku-", i), i, 9.5, time.Unix(1e9, 0).UTC(), map[string]string{"a": "ü", "b": "c"}})
	}
	return order
}

// BenchmarkPrint measures what the API does with each payload that Go has written, beside encoding/json.
func BenchmarkPrint(b *testing.B) {
	for _, lines := range []int{1, 1000} {
		order := printedOrder(lines)
		stored := valueBytes(b, order)
		b.Run(fmt.Sprint(lines, "/Print"), func(b *testing.B) {
			for b.Loop() {
				Print(stored)
			}
		})
		b.Run(fmt.Sprint(lines, "/json.Marshal"), func(b *testing.B) {
			for b.Loop() {
				_, err := json.Marshal(order)
				require.NoError(b, err)
			}
		})
	}
}
