package wire

import (
	"encoding/json"
	"errors"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// euros is cents in Go. It must not be negative in JSON.
type euros int64

func (p *euros) UnmarshalJSON(b []byte) error {
	var amount float64
	err := json.Unmarshal(b, &amount)
	if *p = euros(math.Round(amount * 100)); amount < 0 {
		return errors.New("negative")
	}
	return err
}

type (
	sale struct {
		UserID int    `json:"user_id"`
		Price  euros  `json:"price"`
		Fee    euros  // without a tag
		Admin  bool   `json:"-" msgpack:"Admin"`
		Photo  []byte `json:"photo"`
	}
	mail struct {
		UserID int `json:"user_id"`
		At     time.Time
		From   netip.Addr
		Body   []byte
		Raw    json.RawMessage
		Extra  any
	}
)

const twoMeanings = "it reads both as JSON and as Go prints"

func requireReading(t *testing.T, b []byte, decode func([]byte, any) error, want any, refusal string) {
	t.Helper()
	got := reflect.New(reflect.TypeOf(want))
	if err := decode(b, got.Interface()); refusal != "" {
		require.ErrorContains(t, err, refusal, "%s", Print(b))
		require.ErrorIs(t, err, ErrMalformed)
	} else {
		require.NoError(t, err, "%s", Print(b))
		require.Equal(t, want, got.Elem().Interface(), "%s", Print(b))
	}
}

func TestADocumentMeansWhatEncodingJSONSaysOrIsRefused(t *testing.T) {
	at := time.Date(2030, 1, 2, 0, 30, 0, 0, time.FixedZone("", 49500))
	for _, c := range []struct {
		doc     string
		want    any
		refusal string
	}{
		{doc: `{"user_id":7,"price":12,"Fee":1,"photo":"YWI="}`, want: sale{UserID: 7, Price: 1200, Fee: 100, Photo: []byte("ab")}},
		{doc: `{"UserID":7.0,"price":12}`, want: sale{UserID: 7, Price: 1200}},
		{doc: `{"Price":12.5}`, want: sale{Price: 1250}},
		{`{"Price":12}`, sale{}, "Price: malformed bytes: " + twoMeanings},
		{`{"Fee":12}`, sale{}, twoMeanings},
		{`{"UserID":7,"Fee":12,"photo":null}`, sale{}, twoMeanings},
		{`{"UserID":7,"Price":-500,"Fee":0,"Admin":false,"Photo":null}`, sale{}, "Price: this number is not a valid"},
		{`{"UserID":7,"Admin":true}`, sale{}, `no field "Admin"`},
		{`{"UserID":7,"user_id":8}`, sale{}, "given twice"},
		{`{"Photo":"YWI="}`, sale{}, twoMeanings},

		{doc: `{"At":"2030-01-02T00:30:00+13:45","From":"2001:db8::1234:5","Raw":"text"}`, want: mail{At: at, From: netip.MustParseAddr("2001:db8::1234:5"), Raw: []byte(`"text"`)}},
		{doc: `{"UserID":7,"At":{"$time":"2030-01-02T00:30:00+13:45"},"Body":"a b"}`, want: mail{UserID: 7, At: at, Body: []byte("a b")}},
		{
			doc:  `{"UserID":7,"At":{"$time":"2030-01-02T00:30:00+13:45"},"From":"","Body":"abcd","Raw":"{}","Extra":{"$float32":0.5}}`,
			want: mail{UserID: 7, At: at, Body: []byte("abcd"), Raw: []byte("{}"), Extra: float32(0.5)},
		},
		{doc: `{"Extra":[5,2.0,9007199254740993,1e20,18446744073709551617,{"$oid":"a"}]}`, want: mail{Extra: []any{
			int64(5), 2.0, int64(1<<53 + 1), 1e20, json.Number("18446744073709551617"), map[string]any{"$oid": "a"},
		}}},
		{`{"UserID":7,"Body":"YWI="}`, mail{}, twoMeanings},
		{`{"body":"YWI="}`, mail{}, twoMeanings},
		{`{"extra":{"$binary":"YWI="}}`, mail{}, twoMeanings},
		{`{"Usr":7}`, mail{}, `no field "Usr"`},
	} {
		for _, decode := range []func([]byte, any) error{UnmarshalPayload, UnmarshalValue} {
			requireReading(t, KeepJSON([]byte(c.doc), 1<<20), decode, c.want, c.refusal)
		}
	}
}

func TestAPrintedValueFromAnOperatorHasOnlyGosMeaning(t *testing.T) {
	for _, c := range []struct {
		doc     string
		want    any
		refusal string
	}{
		{doc: `{"Price":1250,"Admin":true,"Photo":"abcd"}`, want: sale{Price: 1250, Admin: true, Photo: []byte("abcd")}},
		{`{"price":12}`, sale{}, "it needs Go's names and values"},
		{doc: `{"user_id":7,"At":{"$time":"2001-09-09T01:47:40.000000005+00:01"}}`, want: mail{UserID: 7, At: inZone(60)}},
		{doc: `{"UserId":7}`, want: sale{UserID: 7}},
		{`{"UsrID":7}`, mail{}, `no field "UsrID"`},
	} {
		for isPayload, decode := range map[bool]func([]byte, any) error{true: UnmarshalPayload, false: UnmarshalValue} {
			b, err := ConvertPrinted([]byte(c.doc), isPayload)
			require.NoError(t, err)
			requireReading(t, b, decode, c.want, c.refusal)
		}
	}
}

func TestAStoredDocumentKeepsTheMeaningThatItHad(t *testing.T) {
	type timed struct {
		Price euros
		At    time.Time
	}
	requireReading(t, textForm(plainText, []byte(`{"UserID":7,"Price":12,"Fee":1,"Admin":true,"Photo":"abcd"}`)), UnmarshalPayload,
		sale{7, 12, 1, true, []byte("abcd")}, "")
	requireReading(t, textForm(plainText, []byte(`{"Price":12,"Admin":true}`)), UnmarshalPayload, sale{Price: 1200}, "")
	requireReading(t, Converted(textForm(plainText, []byte(`{"Price":1250,"At":"1970-01-01T00:01:00Z"}`))), UnmarshalPayload,
		timed{1250, time.Unix(60, 0)}, "")
}
