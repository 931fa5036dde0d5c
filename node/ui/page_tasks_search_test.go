package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// settleOrders runs a task in the queue "orders" for each outcome, which is "ok" or the error that it dies with.
// Task i has the payload "item-i" and the unique key "order/i", whose window has passed.
func settleOrders(t *testing.T, n *node.Node, outcomes ...string) (q *workqueue.Queue[string], ids []string) {
	t.Helper()
	q, err := workqueue.Open[string](n, "orders", workqueue.Config{})
	require.NoError(t, err)

	outcomeOf := map[string]string{}
	for i, outcome := range outcomes {
		payload := fmt.Sprint("item-", i)
		outcomeOf[payload] = outcome
		id, err := q.Submit(t.Context(), payload, workqueue.Unique(fmt.Sprint("order/", i), time.Second))
		require.NoError(t, err)
		ids = append(ids, string(id))
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() {
		stopped <- q.Handle(ctx, func(_ context.Context, task *workqueue.Task[string]) error {
			if outcome := outcomeOf[task.Payload]; outcome != "ok" {
				return workqueue.Dead(errors.New(outcome))
			}
			return nil
		}, workqueue.Workers{})
	}()
	for _, id := range ids {
		_, err := q.Wait(ctx, workqueue.TaskID(id))
		require.NoError(t, err)
	}
	stop()
	require.NoError(t, <-stopped)

	time.Sleep(2 * time.Second)
	return q, ids
}

func deadLettersOf(t *testing.T, q *workqueue.Queue[string]) int {
	t.Helper()
	s, err := q.Stats(t.Context())
	require.NoError(t, err)
	return s.Dead
}

func (c client) search(view, texts string, headers ...string) *httptest.ResponseRecorder {
	return send(c, http.MethodGet, marker+"api/"+view, "", append(headers, searchHeader, texts)...)
}

func searched[T any](c client, view, texts string) (v T) {
	c.t.Helper()
	w := c.search(view, texts)
	require.Equal(c.t, http.StatusOK, w.Code, "%s: %s", view, w.Body)
	require.NoError(c.t, json.Unmarshal(w.Body.Bytes(), &v))
	return v
}

func idsOf(v tasksView) (ids []string) {
	for _, row := range v.Rows {
		ids = append(ids, row.ID)
	}
	return ids
}

func TestASearchFindsTasksByKeyErrorAndPayload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		const odd = "smtp: a&b=c\n100% é"
		_, ids := settleOrders(t, n, "ok", "timeout", odd, "timeout")
		c := newClient(t, n, Config{Authorize: AllowAll})

		for texts, want := range map[string][]string{
			"key=order/0":                     {ids[0]},
			"key=order/0+":                    nil,
			"error=time":                      {ids[1], ids[3]},
			"error=Time":                      nil,
			"error=" + url.QueryEscape(odd):   {ids[2]},
			"payload=m-2":                     {ids[2]},
			"error=time&payload=m-3":          {ids[3]},
			"key=+" + ids[1] + "+":            {ids[1]},
			"key=" + ids[2] + "&error=timeou": nil,
		} {
			v := searched[tasksView](c, "search?queue=orders", texts)
			require.Equal(t, want, idsOf(v), texts)
			require.Equal(t, strings.HasPrefix(texts, "key=+"), v.ByID, texts)
		}

		done := searched[tasksView](c, "search?queue=orders", "key=order/0")
		require.Equal(t, 4, done.Examined)
		require.Equal(t, 4, read[queueView](c, "queue?name=orders").Kept)
		require.Equal(t, "order/0", done.Rows[0].FreedUniqueKey)

		part := searched[tasksView](c, "search?queue=orders&order=newest&limit=1", "error=time")
		rest := searched[tasksView](c, "search?queue=orders&order=newest&after="+part.Next, "error=time")
		require.Equal(t, [][]string{{ids[3]}, {ids[1]}}, [][]string{idsOf(part), idsOf(rest)})

		again := searched[tasksView](c, "search?queue=orders&ids="+ids[1]+","+ids[2], "error=time")
		require.Equal(t, []string{ids[1]}, idsOf(again))

		require.Equal(t, 2, searched[inspect.Tally](c, "count?queue=orders&state=dead", "error=time").Tasks)
		require.Equal(t, inspect.ErrorCount{Err: "timeout", Tasks: 2, Search: "timeout"},
			read[inspect.Tally](c, "errors?queue=orders&state=dead").Errors[0])
	})
}

func TestASearchNeedsATextAndTheSameOrigin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		settleOrders(t, n, "timeout")
		c := newClient(t, n, Config{Authorize: AllowAll})

		for _, view := range []string{"search?queue=orders&error=time", "count?queue=orders&error=time"} {
			tooLong := "error=" + strings.Repeat("x", inspect.MaxText+1)
			for _, texts := range []string{"", "error=", "key=a&payload=", "err=a", "error=a&error=b", "error=%zz", tooLong} {
				require.Equal(t, http.StatusBadRequest, c.search(view, texts).Code, "%s %s", view, texts)
			}
			require.Equal(t, http.StatusForbidden, c.search(view, "error=time", "Sec-Fetch-Site", "cross-site").Code, view)
			require.Equal(t, http.StatusOK, c.search(view, "error=time", "Sec-Fetch-Site", "same-origin").Code, view)
			require.Equal(t, http.StatusOK, c.search(view+"&key=a", "").Code, view)
			require.Equal(t, http.StatusBadRequest, c.search(view+"&key=", "").Code, view)
		}
		require.Equal(t, http.StatusBadRequest, c.search("search?queue=orders&limit=26", "error=time").Code)
	})
}

func TestTextsNeedThePermissionToReadValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, ids := settleOrders(t, n, "hunter2")
		c := newClient(t, n, Config{Authorize: func(_ *http.Request, p Permission) error {
			if p == ReadValues {
				return errors.New("no values")
			}
			return nil
		}})

		require.Equal(t, http.StatusForbidden, c.get("errors?queue=orders").Code)
		for _, view := range []string{"search?queue=orders", "count?queue=orders"} {
			require.Equal(t, http.StatusForbidden, c.search(view, "error=h").Code, view)
			require.Equal(t, http.StatusForbidden, c.search(view, "payload=i").Code, view)
			require.Equal(t, http.StatusForbidden, c.search(view, "exact=0").Code, view)

			byKey := c.search(view, "key=order/0")
			require.Equal(t, http.StatusOK, byKey.Code, view)
			require.NotRegexp(t, "hunter2|item-0", byKey.Body.String(), view)
		}

		for _, action := range []string{"tasks.run", "tasks.redrive", "tasks.cancel", "tasks.delete"} {
			for _, text := range []string{`"error":"h"`, `"payload":"i"`} {
				w := c.post(action, `{"name":"orders","tasks":{"seen":["`+ids[0]+`"],`+text+`}}`)
				require.Equal(t, http.StatusForbidden, w.Code, "%s %s", action, text)
			}
		}
		require.Equal(t, 1, deadLettersOf(t, q))

		byKey := c.post("tasks.delete", `{"name":"orders","tasks":{"key":"order/0","seen":["`+ids[0]+`"]}}`)
		require.Contains(t, byKey.Body.String(), "Deleted 1 task ")
	})
}

func TestAnActionByTextStaysWithinItsFilterAndItsCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, ids := settleOrders(t, n, "refused", "secret", "secret", "secret")
		var log logtest.Buffer
		c := newClient(t, n, Config{Authorize: AllowAll, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		change := func(action, selection string) *httptest.ResponseRecorder {
			return c.post(action, `{"name":"orders","tasks":{`+selection+`}}`)
		}

		all := `"seen":["` + strings.Join(ids, `","`) + `"]`
		for _, refused := range []string{
			`"error":"secret"`, `"error":"secret","seen":[]`, `"seen":[""]`, all + `,"ids":["` + ids[0] + `"]`,
			all + `,"key":"secret\n"`, all + `,"error":"` + strings.Repeat("secret", 50) + `"`,
		} {
			require.Equal(t, http.StatusBadRequest, change("tasks.delete", `"state":"dead",`+refused).Code, refused)
		}
		for _, nothing := range []string{
			all + `,"payload":"secret"`, all + `,"state":"ready","error":"secret"`, `"ids":["` + ids[0] + `"],"error":"secret"`,
		} {
			require.Contains(t, change("tasks.delete", nothing).Body.String(), "Deleted 0 tasks", nothing)
		}
		require.Equal(t, 4, deadLettersOf(t, q))

		const dead = `"state":"dead","error":"secret","seen":`
		require.Contains(t, change("tasks.redrive", dead+`["`+ids[1]+`","`+ids[2]+`"]`).Body.String(), "Redrove 2 tasks")
		require.Contains(t, change("tasks.delete", dead+`["`+ids[2]+`","`+ids[3]+`"]`).Body.String(),
			"Deleted 1 task of queue orders. Skipped 1")
		require.Contains(t, change("tasks.cancel", all+`,"state":"ready","payload":"m-2"`).Body.String(), "Cancelled 1 task")
		for state, want := range map[string]string{"dead": ids[0], "ready": ids[1], "cancelled": ids[2]} {
			require.Equal(t, []string{want}, idsOf(read[tasksView](c, "tasks?queue=orders&state="+state)), state)
		}

		told := log.String() + c.get("events").Body.String()
		require.Contains(t, told, "Redrove 2 tasks")
		require.NotContains(t, told, "secret")
	})
}

func TestAScheduleListsItsRunsNewestFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		q, err := workqueue.Open[int](n, "reports", workqueue.Config{})
		require.NoError(t, err)
		payload := func(time.Time) int { return 0 }
		require.NoError(t, q.Cron(ctx, "nightly", workqueue.Every(time.Hour), payload, workqueue.RunOnce))
		older, err := q.RunCron(ctx, "nightly")
		require.NoError(t, err)
		require.NoError(t, q.Cancel(ctx, older, ""))
		newer, err := q.RunCron(ctx, "nightly")
		require.NoError(t, err)
		c := newClient(t, n, Config{})

		runs := read[list[inspect.ScheduleRun]](c, "schedule?queue=reports&name=nightly").Rows
		require.Len(t, runs, 2)
		require.Equal(t, []string{string(newer), "ready", string(older), "cancelled"},
			[]string{runs[0].Task, runs[0].State, runs[1].Task, runs[1].State})
		require.Equal(t, "cancelled", read[queuesView](c, "queues").Schedules[0].LastRun.State)
		require.Equal(t, http.StatusNotFound, c.get("schedule?queue=reports&name=weekly").Code)
	})
}

func TestAPayloadSearchCountsTheTasksWithoutOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		settleOrders(t, n, "ok", "timeout", "ok")
		c := newClient(t, n, Config{Authorize: AllowAll})

		require.Equal(t, 2, searched[inspect.Tally](c, "unsearched?queue=orders", "payload=item").Tasks)
		require.Zero(t, searched[inspect.Tally](c, "unsearched?queue=orders&state=dead", "payload=item").Tasks)
		require.Equal(t, 1, searched[inspect.Tally](c, "errors?queue=orders&failing=1", "").Tasks)
	})
}

func TestTheCursorOfACountCarriesItsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[int](n, "orders", workqueue.Config{})
		require.NoError(t, err)
		c := newClient(t, n, Config{Authorize: AllowAll})

		after := ""
		for _, arriving := range []int{inspect.MaxPage + 1, inspect.MaxPage} {
			_, err := q.SubmitSlice(t.Context(), make([]int, arriving))
			require.NoError(t, err)
			after = searched[inspect.Tally](c, "errors?queue=orders&after="+after, "").Next
		}
		require.Empty(t, after)
	})
}
