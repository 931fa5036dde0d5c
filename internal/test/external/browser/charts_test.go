package browser

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

// serveBehind serves the dashboard behind a proxy, which reports whether it has answered a request itself.
func serveBehind(t *testing.T, n *node.Node, proxy func(http.ResponseWriter, *http.Request) bool) string {
	dashboard := ui.Handler(n, ui.Config{Authorize: ui.AllowAll, Record: true, LoopbackOnly: true, Logger: quiet})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !proxy(w, r) {
			dashboard.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL + "/"
}

// dayWithAGap is the history of a day, which a test cannot wait for. It has an incident, and lacks three hours.
func dayWithAGap() string {
	const step, steps = 300_000, 288
	to := time.Now().UnixMilli() / step * step
	from := to - steps*step

	var points []string
	for i := range int64(steps) {
		if i >= 60 && i < 96 {
			continue
		}
		done, ready, attempts := 12+8*math.Sin(float64(i)/40), 20+i%7*9, 0.0
		if i >= 200 && i < 210 {
			done, ready, attempts = done/4, (i-199)*400, 0.04
		}
		const point = `{"t":%d,"ready":%d,"running":16,"succeeded":%f,"failed":0,"failed_attempts":%f}`
		points = append(points, fmt.Sprintf(point, from+i*step, ready, done, attempts))
	}
	return fmt.Sprintf(`{"points":[%s],"from":%d,"to":%d,"step_ms":%d,"since":%q,"succeeded":907200,"failed":0,`+
		`"failed_attempts":120}`, strings.Join(points, ","), from, to, step, time.UnixMilli(from).Format(time.RFC3339))
}

func TestTheLastHourAndDayAreChartedWithFailedAttempts(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	var fetched atomic.Int32
	b := newTab(t, serveBehind(t, n, func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/api/history") {
			fetched.Add(1)
		}
		if r.URL.Query().Get("range") != "day" {
			return false
		}
		_, _ = w.Write([]byte(dayWithAGap())) // the page reports a failure
		return true
	}))
	const attempts = ".chart:has([aria-label^='Failed attempts'])"
	show := func(name string) {
		b.text(`document.querySelector("[aria-label='Over time']").scrollIntoView({block: "center"})`)
		b.inspected(name)
	}

	// The task fails three times, of which only the last counts as a failed task.
	q := openQueue(t, n, hostile, workqueue.Config{Backoff: func(int, error) time.Duration { return time.Millisecond }})
	submit(t, q, workqueue.MaxAttempts(3))
	b.open("queues")
	b.click("td a", hostile)
	b.see(attempts+" .figure", "0")
	fail := func(context.Context, *workqueue.Task[mail]) error { return errors.New("down") }
	background(t, func(ctx context.Context) error { return q.Handle(ctx, fail, workqueue.Workers{}) })

	b.open("overview")
	b.see(".stats .bad", "Dead tasks1")
	b.inspected("overview-dead")
	b.click(".stats .bad .figure a", "1")
	b.see("[aria-label=Tasks] tbody", "down")
	require.Contains(t, b.text("location.hash"), "state=dead")
	b.see(attempts+" svg:not([aria-label*='at most 0 '], [aria-label*='no data'])", "")
	show("charts-minutes")
	require.Zero(t, fetched.Load(), "a long range is read only while it is shown")

	b.click(".ranges button", "1 hour")
	b.see(attempts, "3 in total")
	b.see(".chart", "1failed")
	b.see("[aria-label='Over time'] .note", "Recorded by n0 since")
	show("charts-hour")

	b.click(".ranges button", "1 day")
	b.see(attempts, "120 in total")
	b.see(attempts, "scale 0 – 0.04/s")
	require.Equal(t, "1", b.text(script("document.querySelectorAll(%s).length", attempts+" .gap")))
	line := b.text(script("document.querySelector(%s).getAttribute('d')", attempts+" .line"))
	require.Equal(t, 2, strings.Count(line, "M"), "the line is interrupted")
	show("charts-day")
	b.do(chromedp.EmulateViewport(375, 1000))
	b.text(`document.querySelector("[aria-label='Over time']").scrollIntoView()`)
	b.screenshot("charts-day-phone")

	b.do(chromedp.Reload())
	b.see(".ranges [aria-pressed=true]", "1 day")
	b.see(attempts, "120 in total")
}
