package api_test

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// cents is written in JSON as an amount such as 19.99.
type cents int64

func (c *cents) UnmarshalJSON(b []byte) error {
	amount, err := strconv.ParseFloat(string(b), 64)
	if *c = cents(math.Round(amount * 100)); amount < 0 {
		return errors.New("negative")
	}
	return err
}

type retryPolicy struct{ Tries, Delay int }

func (p *retryPolicy) UnmarshalJSON(b []byte) error {
	type plain retryPolicy
	*p = retryPolicy{Tries: 3}
	return json.Unmarshal(b, (*plain)(p))
}

type invoice struct {
	Prices []cents    `json:"prices"`
	User   int        `json:"user_id"`
	Due    time.Time  `json:"due"`
	Addr   netip.Addr `json:"addr"`
	Secret string     `json:"-"`
	Blob   []byte
	Photo  []byte `json:"image"`
	Policy *retryPolicy
	Exact  json.Number
	Extra  any
}

// released has payloads as release 9b500a6 stores them, and what its workers read, apart from the
// price of 20, which they misread.
var released = []struct {
	doc, stored string
	want        invoice
}{
	{`{"prices": [19.99, 20], "user_id": 7}`, "df00000002a670726963657392cb4033fd70a3d70a3d14a7757365725f696407", invoice{Prices: []cents{1999, 2000}, User: 7}},
	{
		`{"User":300,"Prices":[1999],"Blob":"abcd","Secret":"s"}`, "df00000004a455736572cd012ca650726963657391cd07cfa4426c6f62a461626364a6536563726574a173",
		invoice{User: 300, Prices: []cents{1999}, Blob: []byte("abcd"), Secret: "s"},
	},
	{
		`{"due":{"$time":"1970-01-01T00:01:00Z"},"addr":"2001:db8::1234:56"}`,
		"df00000002a3647565d6ff0000003ca461646472b1323030313a6462383a3a313233343a3536",
		invoice{Due: time.Unix(60, 0), Addr: netip.MustParseAddr("2001:db8::1234:56")},
	},
}

func quoted(doc string) []byte {
	text, _ := json.Marshal(doc)
	return text
}

func (c client) submit(queue, doc string) string {
	c.t.Helper()
	return c.ok("SubmitTask", `{"queue":%q,"payloadJson":%s}`, queue, quoted(doc)).get("id")
}

// readAs submits doc, and decodes it as a Go worker does.
func readAs[T any](t *testing.T, n *node.Node, c client, doc string) (got T, err error) {
	q, err := workqueue.Open[api.StoredBytes](n, "q", workqueue.Config{})
	require.NoError(t, err)
	info, err := q.Info(t.Context(), workqueue.TaskID(c.submit("q", doc)))
	require.NoError(t, err)
	err = info.Payload(&got)
	return got, err
}

func requireReadLikeJSON[T any](t *testing.T, n *node.Node, c client, doc string) {
	t.Helper()
	var want T
	require.NoError(t, json.Unmarshal([]byte(doc), &want))
	got, err := readAs[T](t, n, c, doc)
	require.NoError(t, err, doc)
	require.Equal(t, want, got, doc)
}

func TestGoReadsJSONAsEncodingJSONDoes(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		for _, doc := range []string{
			`{"prices":[20]}`, `{"Policy":{"Delay":1}}`, `{"image":"abcd"}`, `{"Exact":1.000000000000000001}`,
			`{"Extra":[1.5,{"a":null}]}`, `{"due":"2030-01-02T15:04:05+02:00"}`, `{"user_id":1,"user_id":2}`, ` null `,
		} {
			requireReadLikeJSON[invoice](t, n, c, doc)
		}
		requireReadLikeJSON[cents](t, n, c, `20.5`)
		requireReadLikeJSON[*retryPolicy](t, n, c, `{}`)
		requireReadLikeJSON[netip.Addr](t, n, c, `"2001:db8::1234:5"`)
		requireReadLikeJSON[json.RawMessage](t, n, c, `{"b": 1.50, "a": 2}`)
	})
}

func TestGoNamesAndTaggedValuesAreReadBesideJSON(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		got, err := readAs[map[int][]invoice](t, n, c, `{"5":[{"User":7.0,"prices":[20],"Exact":0.10,"Due":{"$time":"1970-01-01T00:01:00Z"},"Blob":"a b"}]}`)
		require.NoError(t, err)
		require.Equal(t, map[int][]invoice{5: {{User: 7, Prices: []cents{2000}, Exact: "0.10", Due: time.Unix(60, 0).UTC(), Blob: []byte("a b")}}}, got)
		for doc, problem := range map[string]string{
			`{"usr":1}`: `no field "usr"`, `{"prices":[1,-77]}`: "prices: element 1: ", `{"addr":"7777"}`: "addr: this string", `{"user_id":77.5}`: "user_id: ", `[]`: "this array",
			`{"Prices":[77]}`: "Prices: element 0: malformed bytes: it reads both", `{"Secret":"77","user_id":1}`: `no field "Secret"`,
		} {
			_, err := readAs[invoice](t, n, c, doc)
			require.ErrorContains(t, err, problem)
			require.NotContains(t, err.Error(), "77")
		}
	})
}

func TestJSONTextArrivesByteForByte(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		s := c.session()
		filling := func(limit int) string { return `"` + strings.Repeat("x", limit-5) + `"` } // the most that a release accepted
		for _, pair := range [][2]string{
			{"{\"b\": 1.000000000000000001,\n \"a\": \"\\u00e9<\u2028\"}\n", `{"$binary":"aGk="}`},
			{`{"$binary":{"base64":"aGk="},"n":18446744073709551616}`, `{"$map":{"input":1e999}}`},
			{"[" + strings.Repeat("0,", wire.MaxElements) + "0]", "null"},
			{filling(1 << 20), filling(64 << 10)},
		} {
			id := c.submit("q", pair[0])
			task := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s)
			require.True(t, pair[0] == task.get("task.payloadJson"), "%.80s", task.get("task.payloadJson"))
			shown, err := inspect.New(n).Task(t.Context(), "q", id)
			require.NoError(t, err)
			require.True(t, json.Valid(shown.Payload) && !strings.Contains(string(shown.Payload), "$msgpack"))
			require.NotContains(t, string(shown.Payload), "\u2028")
			c.ok("FinishTask", `{"reservation":%q,"resultJson":%s}`, task.get("task.reservation"), quoted(pair[1]))
			require.True(t, pair[1] == c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("resultJson"), "%.80s", pair[1])
		}
		c.fails("invalid", "SubmitTask", `{"queue":"q","payloadJson":%q}`, filling(1<<20+1))

		const exact = `{"b":1.000000000000000001,"a":"\"\\"}`
		c.ok("SubmitTask", `{"payload" : {"b": 1.000000000000000001, "a": "\"\\"}, "queue":"q"}`)
		_, err := inspect.New(n).Submit(t.Context(), "q", []byte(exact), false)
		require.NoError(t, err)
		q, err := workqueue.Open[api.JSON[json.RawMessage]](n, "q", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), api.JSON[json.RawMessage]{Value: []byte(exact)})
		require.NoError(t, err)
		for range 3 {
			require.Equal(t, exact, c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s).get("task.payloadJson"))
		}
	})
}

func TestPayloadsOfTheThirdReleaseDecode(t *testing.T) {
	t.Parallel()
	for _, r := range released {
		stored, err := hex.DecodeString(r.stored)
		require.NoError(t, err)
		var got invoice
		require.NoError(t, wire.UnmarshalPayload(stored, &got))
		require.Equal(t, r.want, got)
	}
	var addr netip.Addr
	require.NoError(t, wire.UnmarshalPayload([]byte("\xb02001:db8::1234:5"), &addr))
	require.Equal(t, "2001:db8::1234:5", addr.String())
}
