package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
)

// client calls a handler with JSON, without a socket.
type client struct {
	t    *testing.T
	h    *api.Handler
	name string
	edit func(*http.Request)
}

// byHeader lets a test's client say who it is.
var byHeader = api.Config{Authenticate: func(r *http.Request) (string, error) { return r.Header.Get("Caller"), nil }}

func mount(t *testing.T, n *node.Node, cfg api.Config) client {
	h, err := api.New(n, cfg)
	require.NoError(t, err)
	return client{t: t, h: h, name: "alice"}
}

func inBubble(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, test)
}

func onOneNode(t *testing.T, cfg api.Config, test func(*testing.T, *node.Node, client)) {
	inBubble(t, func(t *testing.T) {
		n := nodetest.Single(t)
		test(t, n, mount(t, n, cfg))
	})
}

func (c client) as(name string) client {
	c.name = name
	return c
}

type reply struct {
	*httptest.ResponseRecorder
	sent time.Time
}

func (c client) send(ctx context.Context, method, body string) reply {
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+api.Path+method, strings.NewReader(body))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Caller", c.name)
	if c.edit != nil {
		c.edit(req)
	}
	r := reply{httptest.NewRecorder(), time.Now()}
	c.h.ServeHTTP(r, req)
	return r
}

func (c client) start(method, format string, args ...any) <-chan reply {
	done := make(chan reply, 1)
	go func() { done <- c.send(c.t.Context(), method, fmt.Sprintf(format, args...)) }()
	time.Sleep(200 * time.Millisecond)
	return done
}

func (c client) ok(method, format string, args ...any) reply {
	c.t.Helper()
	r := c.send(c.t.Context(), method, fmt.Sprintf(format, args...))
	require.Equal(c.t, http.StatusOK, r.Code, "%s: %s", method, r.Body)
	return r
}

func (c client) fails(reason, method, format string, args ...any) reply {
	c.t.Helper()
	r := c.send(c.t.Context(), method, fmt.Sprintf(format, args...))
	require.Equal(c.t, reason, r.reason(), "%s: %s", method, r.Body)
	require.Equal(c.t, reason != "unknown", r.Header().Get("Clatter-Outcome") == "not-applied")
	return r
}

// failsForGood expects a final reason with an outcome that stays unknown.
func (c client) failsForGood(reason, method, format string, args ...any) {
	c.t.Helper()
	r := c.send(c.t.Context(), method, fmt.Sprintf(format, args...))
	require.Equal(c.t, []string{reason, "unknown"}, []string{r.reason(), r.Header().Get("Clatter-Outcome")}, "%s: %s", method, r.Body)
}

func (c client) session() string { return c.ok("OpenSession", "").get("session") }

func (r reply) reason() string { return r.Header().Get("Clatter-Reason") }

// get returns the value at a path such as "holds.0.name", or "".
func (r reply) get(path string) (text string) {
	value := json.RawMessage(r.Body.Bytes())
	for key := range strings.SplitSeq(path, ".") {
		var object map[string]json.RawMessage
		var list []json.RawMessage
		if i, err := strconv.Atoi(key); err == nil && json.Unmarshal(value, &list) == nil && i < len(list) {
			value = list[i]
		} else if json.Unmarshal(value, &object) == nil {
			value = object[key]
		} else {
			return ""
		}
	}
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// promise returns until when the caller may rely on an answer.
func (r reply) promise() time.Time {
	d, _ := time.ParseDuration(r.get("validForMs") + r.get("task.validForMs") + "ms") // an error promises nothing
	return r.sent.Add(d)
}
