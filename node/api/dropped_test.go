package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

func TestWaitersInEveryLanguageLearnWhyAResultWasDropped(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		session := c.session()
		finish := func(end string) (id string, waited reply) {
			id = c.ok("SubmitTask", `{"queue":"q","payload":1}`).get("id")
			reservation := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, session).get("task.reservation")
			c.ok("FinishTask", `{"reservation":%q,%s}`, reservation, end)
			return id, c.ok("WaitTask", `{"queue":"q","id":%q}`, id)
		}

		id, r := finish(`"resultError":"too large"`)
		require.Equal(t, []string{"done", "", "", "too large"}, []string{r.get("state"), r.get("error"), r.get("resultJson"), r.get("resultError")})

		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		result, err := q.Wait(t.Context(), workqueue.TaskID(id))
		require.NoError(t, err)
		require.Empty(t, result.Err)
		require.EqualError(t, result.Into(new(any)), `the task is done, but its result was dropped: "too large"`)
		require.JSONEq(t, `{"$dropped":"too large"}`, string(wire.Print(result.Value)))

		_, r = finish(`"resultError":"` + strings.Repeat("x", 100_000) + `"`)
		require.Len(t, r.get("resultError"), 1024)
		_, r = finish(`"result":"DROP"`)
		require.Equal(t, []string{`"DROP"`, ""}, []string{r.get("resultJson"), r.get("resultError")})
	})
}
