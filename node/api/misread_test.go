package api_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestMisreadPayloadsAndResultsAreLoggedOnceAndWithoutValues(t *testing.T) {
	type email struct{ To string }
	type account struct {
		Role string `json:"-"`
	}
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
		emails, err := workqueue.Open[email](c.Node(0), "default", workqueue.Config{})
		require.NoError(t, err)
		accounts, err := workqueue.Open[account](c.Node(1), "default", workqueue.Config{})
		require.NoError(t, err)
		go func() {
			_ = accounts.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[account]) error {
				return task.SetResult(api.JSON[map[string]string]{Value: map[string]string{"Role": "confidential"}})
			}, workqueue.Workers{})
		}()
		for range 3 {
			id, err := emails.Submit(t.Context(), email{"confidential"})
			require.NoError(t, err)
			r, err := emails.Wait(t.Context(), id)
			require.NoError(t, err)
			var a account
			require.NoError(t, r.Into(&a))
			require.Equal(t, "confidential", a.Role)
		}
		require.Equal(t, 1, log.Count("has none of the fields"))
		require.Equal(t, 1, log.Count("a result in JSON"))
		require.Regexp(t, `api.JSON.* queue=default .* field=Role`, log.String())
		require.NotContains(t, log.String(), "confidential")
	})
}
