package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestRunsAreFoundByIDWhileTheyAreKept(t *testing.T) {
	testsize.Medium(t)
	inFakeTime(t, func(t *testing.T) {
		const name, retain = "shop/100%", 10 * time.Second
		n, ctx := nodetest.Single(t), t.Context()
		ship := func(_ context.Context, _ saga.Call, state *string) error {
			if *state == "secret stuck" {
				return errors.New(*state)
			}
			return nil
		}
		s, err := saga.Open(n, name, saga.Config{Retain: retain},
			saga.Step[string]{Name: "ship", Final: true, Attempts: 1, Do: ship})
		require.NoError(t, err)
		go func() { _ = s.Handle(ctx, workqueue.Workers{}) }() // it ends with the test

		var all, stuck, finished []string
		for i := range 2*foundRuns + 5 {
			id, state := fmt.Sprintf("order/%02d", i), "secret"
			if all = append(all, id); i%3 == 0 {
				stuck, state = append(stuck, id), "secret stuck"
			} else {
				finished = append(finished, id)
			}
			require.NoError(t, s.Start(ctx, id, state))
		}
		time.Sleep(time.Second)

		c := newClient(t, n, Config{})
		runs := "runs?name=" + url.QueryEscape(name)
		listed := func(params string) (ids []string) {
			for after, more := "", true; more; more = after != "" {
				view := runs + "&" + params + "&after=" + url.QueryEscape(after)
				require.NotContains(t, c.get(view).Body.String(), "secret")
				page := read[list[struct{ ID, Status string }]](c, view)
				require.LessOrEqual(t, len(page.Rows), foundRuns)
				for _, run := range page.Rows {
					require.Equal(t, slices.Contains(finished, run.ID), run.Status == "done", run.ID)
					ids = append(ids, run.ID)
				}
				after = page.Next
			}
			return ids
		}

		require.Equal(t, stuck, listed("status="))
		require.Equal(t, finished, listed("status=finished"))
		require.Equal(t, all, listed("id=order"))
		require.Equal(t, []string{"order/04"}, listed("status=stuck&id=+order/04+"))
		require.Empty(t, listed("id=invoice"))
		require.Equal(t, http.StatusNotFound, c.get("runs?name=shop&id=order").Code)
		require.Equal(t, http.StatusBadRequest, c.get("runs?id=order").Code)
		require.Equal(t, http.StatusBadRequest, c.get(runs+"&id="+strings.Repeat("x", saga.MaxID+1)).Code)

		time.Sleep(2 * retain)
		require.Empty(t, listed("status=finished"))
		require.Equal(t, stuck, listed("id=order"))

		_, err = n.KV(saga.Prefix).Put(ctx, escapeSagaName.Replace(name)+"/"+unfinishedRuns+stuck[0], []byte("damaged"))
		require.NoError(t, err)
		require.Equal(t, stuck, listed("id=order"), "a damaged record hides no run")
	})
}
