package browser

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunIsFoundByItsIDAfterItHasFinished(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	ship := func(_ context.Context, _ saga.Call, carrier *string) error {
		if *carrier == "" {
			return errors.New("no carrier")
		}
		return nil
	}
	s, err := saga.Open(n, "shop/orders", saga.Config{}, saga.Step[string]{Name: "ship", Final: true, Attempts: 1, Do: ship})
	require.NoError(t, err)
	background(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{}) })
	for id, carrier := range map[string]string{"order-4711": "post", "order-4712": "", hostile: "post"} {
		require.NoError(t, s.Start(t.Context(), id, carrier))
		_, err := s.Wait(t.Context(), id)
		require.NoError(t, err)
	}

	const runs = "[aria-label^='Runs of']"
	b := newTab(t, serve(t, n, ui.Config{Authorize: ui.AllowAll}))
	listed := func(ids string) {
		b.wait(script("[...document.querySelectorAll(%s)].map(a => a.textContent).join() === %s", runs+" td a", ids))
	}

	b.open("overview")
	b.click(".stats .bad .figure a", "1")
	b.see(".tabs [aria-current]", "Stuck")
	listed("order-4712")
	b.click(".tabs a", "Finished")
	listed(hostile + ",order-4711")
	b.inspected("sagas-finished")

	b.search("order-47")
	listed("order-4711,order-4712")
	b.inspected("sagas-search")
	b.click("td a", "order-4711")
	b.see("pre", "post")

	b.open("sagas?id=invoice")
	b.see(runs+" .empty", "No ID begins with that")
}
