package clients

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// worksOnThree prints whether each attempt is its task's last, and closes its client in the third.
var worksOnThree = map[string]string{
	"py": `
def handle(task):
    print(str(task.last_attempt).lower())
    if task.payload == 3:
        client.close()
    return task.payload
client.work("q", handle)
print("stopped")`,
	"js": `
await client.work('q', (task) => {
  console.log(String(task.lastAttempt));
  if (task.payload === 3) client.close();
  return task.payload;
});
console.log('stopped');`,
}

// recordTaskCalls puts a proxy before an agent. It lists the calls about tasks, and lets intercept handle the
// first one that has both a finish and a reservation.
func recordTaskCalls(t *testing.T, a agent, intercept func(x exchange, agent http.Handler)) (proxied agent, calls func() string) {
	t.Helper()
	var mu sync.Mutex
	var seen []string
	var first sync.Once
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: a.API})

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := exchange{w: w, r: r, method: path.Base(r.URL.Path)}
		body, err := io.ReadAll(r.Body)
		if err != nil || json.Unmarshal(body, &x) != nil {
			return // the client was killed
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token) // an agent needs one behind a proxy

		name, intercepted := map[string]string{"ReserveTask": "reserve", "FinishTask": "finish"}[x.method], false
		if x.Finish != nil {
			name = "both"
			first.Do(func() { intercepted = true })
		}
		if name != "" {
			mu.Lock()
			seen = append(seen, name)
			mu.Unlock()
		}

		if intercepted {
			intercept(x, proxy)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)

	a.API = server.Listener.Addr().String()
	return a, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(seen, " ")
	}
}

func TestAWorkerFinishesAndReservesInOneCallAndLosesNoFinish(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		intercept func(exchange, http.Handler)
		calls     string
	}{
		"served": {
			func(x exchange, agent http.Handler) { agent.ServeHTTP(x.w, x.r) },
			"reserve both both finish",
		},
		"too many waits": {
			func(x exchange, _ http.Handler) { x.refuse("caller-limit") },
			"reserve both finish reserve both finish",
		},
		"lost answer": {
			func(x exchange, agent http.Handler) { agent.ServeHTTP(httptest.NewRecorder(), x.r); x.disconnect() },
			"reserve both both both finish",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inEachLanguage(t, func(t *testing.T, l language) {
				ctx, a := limited(t), startAgent(t, "--api-token-file", tokenFile(t))
				q, err := workqueue.Open[int](join(t, a), "q", workqueue.Config{})
				require.NoError(t, err)
				for i := 1; i <= 4; i++ {
					_, err := q.Submit(ctx, i, workqueue.MaxAttempts(i))
					require.NoError(t, err)
				}

				proxied, calls := recordTaskCalls(t, a, c.intercept)
				_, next := l.script(t, proxied, worksOnThree[l.name])
				require.Equal(t, []string{"true", "false", "false", "stopped"}, []string{next(), next(), next(), next()})
				require.Equal(t, c.calls, calls())
				s, err := q.Stats(ctx)
				require.NoError(t, err)
				require.Equal(t, []int{3, 1}, []int{s.Succeeded, s.Ready})
			})
		})
	}
}
