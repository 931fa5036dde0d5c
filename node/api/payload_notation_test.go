package api_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

type jobWithDefaults struct {
	UserID int `json:"user_id"`
	Tries  int `json:"tries"`
}

func (j *jobWithDefaults) UnmarshalJSON(b []byte) error {
	type plain jobWithDefaults
	*j = jobWithDefaults{Tries: 3}
	return json.Unmarshal(b, (*plain)(j))
}

// requireForwarded has an API worker submit a Go payload again, as it was given it.
func requireForwarded[T any](t *testing.T, n *node.Node, c client, want T) {
	t.Helper()
	q, err := workqueue.Open[T](n, "from go", workqueue.Config{})
	require.NoError(t, err)
	_, err = q.Submit(t.Context(), want)
	require.NoError(t, err)
	doc := c.ok("ReserveTask", `{"session":%q,"queue":"from go"}`, c.session()).get("task.payloadJson")
	got, err := readAs[T](t, n, c, doc)
	require.NoError(t, err, doc)
	require.Equal(t, want, got, doc)
}

func TestAGoPayloadCanBeSentBackAsItWasReceived(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		requireForwarded(t, n, c, []byte("a ping"))
		requireForwarded(t, n, c, map[string]any{"id": int64(1<<53 + 1), "small": int64(5)})
		requireForwarded(t, n, c, []struct {
			Parts map[string][]byte `json:"parts"`
			At    time.Time
		}{{map[string][]byte{"text": []byte("abcd"), "binary": {0, 255}}, time.Unix(60, 0).In(time.FixedZone("", 49500))}})
	})
}

func TestAWholeFloatIsAnIntegerForWrappedPayloads(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		got, err := readAs[api.JSON[struct{ N int }]](t, n, c, `{"N":2.0}`)
		require.NoError(t, err)
		require.Equal(t, 2, got.Value.N)
		_, err = readAs[api.JSON[struct{ N int }]](t, n, c, `{"N":2.5}`)
		require.ErrorContains(t, err, "not a valid int")
	})
}

func TestAStoredPayloadWithMixedNamesKeepsItsFields(t *testing.T) {
	converted, _, err := wire.ConvertJSON([]byte(`{"UserID":7,"tries":5}`))
	require.NoError(t, err)
	var got jobWithDefaults
	require.NoError(t, wire.UnmarshalPayload(wire.MarkJSON(converted), &got))
	require.Equal(t, jobWithDefaults{7, 5}, got)
}

func TestTheValueOfAResultIsMsgpack(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		id := c.submit("q", "1")
		task := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, c.session())
		c.ok("FinishTask", `{"reservation":%q,"resultJson":%q}`, task.get("task.reservation"), `{"price": 20}`)
		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		result, err := q.Wait(t.Context(), workqueue.TaskID(id))
		require.NoError(t, err)
		var plain map[string]int
		require.NoError(t, msgpack.Unmarshal(result.Value, &plain))
		require.Equal(t, map[string]int{"price": 20}, plain)
		var typed struct{ Price cents }
		require.NoError(t, result.Into(&typed))
		require.EqualValues(t, 2000, typed.Price)
	})
}
