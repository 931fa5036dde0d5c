package browser

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func fairKeys(t *testing.T, b *tab, nodes []*node.Node) {
	const key, rows = "a&b=<img>", `[aria-label="Fair keys"] tbody tr`
	q, err := workqueue.Open[int](nodes[0], "hooks", workqueue.Config{MaxReadyPerKey: 2})
	require.NoError(t, err)
	for _, k := range []string{key, key, "resting"} {
		_, err = q.Submit(t.Context(), 1, workqueue.FairKey(k))
		require.NoError(t, err)
	}
	require.NoError(t, q.PauseKey(t.Context(), "resting", time.Hour))
	require.NoError(t, q.OverrideKey(t.Context(), "resting", workqueue.Overrides{RatePerKey: workqueue.Rate{Starts: 5, Per: time.Second}}))

	b.open("queue?name=hooks&state=waiting")
	b.see(rows, "rate 5 per 1 s")
	b.see(rows, "paused, resumes in 59 min")
	b.actOnRow(key, "fairkey.pause")
	b.see(rows, key+"fullpaused indefinitely")
	b.see("[aria-label=Tasks] tbody tr", "is paused indefinitely")
	b.wait("scrollTo(0, document.body.scrollHeight), scrollY > 0") // for the screenshot
	b.inspected("fair keys")

	b.click(rows+" a", key)
	b.gone("[aria-label=Tasks] tbody tr", "resting")
	b.see("[aria-label=Tasks] tbody tr", key)

	b.actOnRow("resting", "fairkey.resume")
	b.succeeded(`Resumed key "resting"`)
	stats, err := q.KeyStats(t.Context(), "resting")
	require.NoError(t, err)
	require.Zero(t, stats.PausedUntil)
}
