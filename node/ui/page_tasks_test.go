package ui

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestBulkActionsChangeOnlyTheSelection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "mail", workqueue.Config{})
		require.NoError(t, err)
		for _, key := range []string{"a", "a", "b"} {
			_, err := q.Submit(t.Context(), "private", workqueue.FairKey(key))
			require.NoError(t, err)
		}
		require.NotContains(t, newClient(t, n, Config{}).get("tasks?queue=mail").Body.String(), "private")
		c := newClient(t, n, Config{Authorize: func(*http.Request, Permission) error { return nil }})
		newest := read[tasksView](c, "tasks?queue=mail&order=newest").Rows[0]
		require.Equal(t, []string{"b", `"private"`}, []string{newest.FairKey, newest.Payload.Text})

		require.Equal(t, http.StatusBadRequest, c.post("tasks.delete", `{"name":"mail","tasks":{"ids":[]}}`).Code)
		require.Equal(t, http.StatusBadRequest, c.post("tasks.delete", `{"name":"mail","tasks":{"state":"ready"}}`).Code)
		ready := `"seen":["` + read[countView](c, "identify?queue=mail&state=ready").Seen + `"]`
		require.Contains(t, c.post("tasks.cancel", `{"name":"mail","tasks":{`+ready+`,"key":"a"}}`).Body.String(), "Cancelled 2 tasks")
		one := `{"name":"mail","tasks":{"ids":["` + newest.ID + `"]}}`
		require.Contains(t, c.post("tasks.redrive", one).Body.String(), "Skipped 1")
		require.Contains(t, c.post("tasks.delete", one).Body.String(), "Deleted 1 task ")
	})
}

func TestARedriveInASagasQueueIsRefusedAndNamesTheRepair(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		c := newClient(t, n, Config{Authorize: func(*http.Request, Permission) error { return nil }})

		for queue, ofSaga := range map[string]bool{"orders": false, saga.Prefix + "orders": true} {
			q, err := workqueue.Open[int](n, queue, workqueue.Config{})
			require.NoError(t, err)
			id, err := q.Submit(t.Context(), 1, workqueue.Deadline(time.Now().Add(-time.Hour)))
			require.NoError(t, err)

			for _, action := range []string{"task.redrive", "tasks.redrive"} {
				w := c.post(action, `{"name":"`+queue+`","id":"`+string(id)+`","tasks":{"seen":["`+string(id)+`"]}}`)
				require.Equal(t, ofSaga, w.Code != http.StatusOK, w.Body)
				require.Equal(t, ofSaga, strings.Contains(w.Body.String(), "clatter sagas redrive --all orders"), w.Body)
			}
		}
	})
}
