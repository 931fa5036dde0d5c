package browser

import (
	"net/http"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestASearchByKeyPassesAProxyThatDropsItsHeader(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	q, err := workqueue.Open[order](n, "orders", workqueue.Config{})
	require.NoError(t, err)
	_, err = q.SubmitSlice(t.Context(), make([]order, 30), workqueue.OrderKey("a&error=b"))
	require.NoError(t, err)
	id, err := q.Submit(t.Context(), order{})
	require.NoError(t, err)

	b := newTab(t, serveBehind(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Del("Clatter-Search")
		assert.NotContains(t, r.URL.RawQuery, "secret")
		return false
	}))
	b.open("queue?name=orders")
	b.fill("text", string(id)+kb.Enter)
	b.see(".outcome", "This task has that ID")
	b.fill("text", "a&error=b"+kb.Enter)
	b.see(".outcome", "30 matching")

	// The key alone would select more than the page shows as its filter.
	b.fill("payload", "secret"+kb.Enter)
	b.see("main", "a proxy must pass it on")
	b.rows(taskRows, 0)
}
