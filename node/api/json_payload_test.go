package api_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

type parcel struct {
	Orders []order `json:"orders"`
	Label  []byte  `json:"label"`
	Weight float32 `json:"weight"`
	Note   string  `json:"note,omitempty"`
}

func TestAQueueCanChangeToWrappedPayloadsAndBackWhileTasksWait(t *testing.T) {
	type sale struct {
		Price euros
		Photo []byte `json:"photo"`
		At    time.Time
		Extra any
	}
	want := sale{1200, []byte("abcd"), time.Unix(60, 0).In(time.FixedZone("", 49500)), int64(1<<53 + 1)}
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, _ client) {
		plain, err := workqueue.Open[sale](n, "q", workqueue.Config{})
		require.NoError(t, err)
		wrapped, err := workqueue.Open[api.JSON[sale]](n, "q", workqueue.Config{})
		require.NoError(t, err)

		_, err = plain.Submit(t.Context(), want)
		require.NoError(t, err)
		for range 2 {
			_, err = wrapped.Submit(t.Context(), api.JSON[sale]{Value: want})
			require.NoError(t, err)
		}
		for range 2 {
			r, err := wrapped.Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			require.Equal(t, want, r.Payload.Value)
		}
		r, err := plain.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.Equal(t, want, r.Payload)
	})
}

// euros is cents in Go.
type euros cents

func (e euros) MarshalJSON() ([]byte, error)  { return json.Marshal(float64(e) / 100) }
func (e *euros) UnmarshalJSON(b []byte) error { return (*cents)(e).UnmarshalJSON(b) }

func TestWrappedPayloadsFollowEncodingJSON(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		const doc = `{"orders":[{"order_id":9007199254740993,"due":"1970-01-01T00:01:00Z"}],"label":"YWI=","weight":0.1}`
		ctx, s := t.Context(), c.session()
		want := api.JSON[parcel]{Value: parcel{Orders: []order{{1<<53 + 1, time.Unix(60, 0).UTC()}}, Label: []byte("ab"), Weight: 0.1}}
		q, err := workqueue.Open[api.JSON[parcel]](n, "q", workqueue.Config{})
		require.NoError(t, err)
		for answer, problem := range map[string]string{
			doc: "", "null": "", `{"wieght":1}`: "wieght", `{"weight":"secret"}`: ".weight", `{"orders":[{"due":"secret"}]}`: "valid",
		} {
			id, err := q.Submit(ctx, want)
			require.NoError(t, err)
			task := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, s)
			require.Equal(t, doc, task.get("task.payloadJson"))
			c.ok("FinishTask", `{"reservation":%q,"resultJson":%q}`, task.get("task.reservation"), answer)
			result, err := q.Wait(ctx, id)
			require.NoError(t, err)
			if err = result.Into(new(api.JSON[parcel])); problem == "" {
				require.NoError(t, err)
				continue
			}
			require.ErrorContains(t, err, problem)
			require.NotContains(t, err.Error(), "secret")
		}

		id := c.ok("SubmitTask", `{"queue":"q","payloadJson":%q}`, doc).get("id")
		r, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.Equal(t, want, r.Payload)
		require.NoError(t, r.SetResult(r.Payload))
		require.NoError(t, r.Ack(ctx))
		require.Equal(t, doc, c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("resultJson"))
	})
}

func TestAWrappedWorkerDoesNotGuessWhatAGoMapMeans(t *testing.T) {
	type sale struct{ Price euros }
	type user struct {
		Admin bool `json:"-"`
	}
	stored := func(v any) []byte {
		b, err := wire.Marshal(v)
		require.NoError(t, err)
		return b
	}
	var got api.JSON[sale]
	require.NoError(t, wire.UnmarshalPayload(stored(map[string]int{"price": 12}), &got))
	require.EqualValues(t, 1200, got.Value.Price)
	require.ErrorContains(t, wire.UnmarshalPayload(stored(map[string]int{"Price": 12}), &got), "written without api.JSON")

	type tagged struct {
		Price euros `json:"price"`
	}
	var waiting api.JSON[tagged]
	require.NoError(t, wire.UnmarshalPayload(stored(tagged{1250}), &waiting))
	require.EqualValues(t, 1250, waiting.Value.Price)
	require.ErrorContains(t, wire.UnmarshalPayload(stored(map[string]bool{"Admin": true}), new(api.JSON[user])), "unknown field")
}
