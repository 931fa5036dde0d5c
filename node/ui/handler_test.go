package ui

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestItWorksBelowAnyPrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newClient(t, nodetest.New(t, 1).Node(0), Config{})
		for _, mounted := range []http.Handler{h, http.StripPrefix("/ops/v1.2", h), http.StripPrefix("/ops/v1.2/", h)} {
			for path, kind := range map[string]string{"": "text/html", "_clatter/app.js": "text/javascript", "_clatter/api/status": "application/json"} {
				w := send(mounted, http.MethodGet, "/ops/v1.2/"+path, "")
				require.Equal(t, http.StatusOK, w.Code, path)
				require.Contains(t, w.Header().Get("Content-Type"), kind)
				require.Contains(t, w.Header().Get("Content-Security-Policy"), "default-src 'none'")
			}
		}
		require.Equal(t, "./v1.2/", send(http.StripPrefix("/ops/v1.2", h), http.MethodGet, "/ops/v1.2", "").Header().Get("Location"))

		tag := send(h, http.MethodGet, "/_clatter/app.js", "").Header().Get("ETag")
		require.Equal(t, http.StatusNotModified, send(h, http.MethodGet, "/_clatter/app.js", "", "If-None-Match", tag).Code)
		for _, path := range []string{"", "pages", "../handler.go", "api/nothing"} {
			require.Equal(t, http.StatusNotFound, send(h, http.MethodGet, marker+path, "").Code, path)
		}
	})
}

func TestAssetsNeitherParseMarkupNorNameOtherHosts(t *testing.T) {
	banned := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(|<style|style=|https?://[a-z0-9.]+`)
	require.NoError(t, fs.WalkDir(assets, ".", func(path string, _ fs.DirEntry, err error) error {
		content, _ := assets.ReadFile(path) // a directory has none
		for _, found := range banned.FindAllString(string(content), -1) {
			require.Equal(t, "http://www.w3.org", found, "%s may name only the SVG namespace", path)
		}
		return err
	}))
}

func TestLoopbackOnlyChecksTheHostHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newClient(t, nodetest.New(t, 1).Node(0), Config{LoopbackOnly: true})
		for host, want := range map[string]int{
			"127.0.0.1:8080": 200, "[::1]:8080": 200, "[::1]": 200, "LocalHost": 200,
			"localhost.example.com": 403, "127.0.0.1.example.com:8080": 403, "192.0.2.1": 403,
		} {
			require.Equal(t, want, send(h, http.MethodGet, "http://"+host+"/", "").Code, host)
		}
	})
}

func TestActionsNeedPermissionAndTheSameOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		q, err := workqueue.Open[int](n, "mail", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), 1)
		require.NoError(t, err)
		paused := func() bool {
			s, err := q.Stats(t.Context())
			require.NoError(t, err)
			return s.Paused
		}
		var log logtest.Buffer
		readOnly, operator := newClient(t, n, Config{}), newClient(t, n, Config{Authorize: AllowAll, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		reader := newClient(t, n, Config{Authorize: func(_ *http.Request, p Permission) error {
			if p == Operate {
				return errors.New("ask the operator on call")
			}
			return nil
		}})

		const body = `{"name":"mail"}`
		for name := range actions {
			require.Equal(t, http.StatusForbidden, readOnly.post(name, body).Code, name)
			require.Contains(t, reader.post(name, body).Body.String(), "ask the operator on call", name)
			require.Equal(t, http.StatusMethodNotAllowed, send(operator, http.MethodGet, marker+"action/"+name, "").Code, name)
			for _, header := range [][]string{
				{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}, {"Origin", "http://other.example"}, {"Origin", "null"}, {"Content-Type", "text/plain"},
			} {
				require.Equal(t, http.StatusForbidden, operator.post(name, body, header...).Code, "%s %v", name, header)
			}
			for _, bad := range []string{"", "{", "{}", `{"queue":"mail"}`} {
				require.Equal(t, http.StatusBadRequest, operator.post(name, bad).Code, "%s %s", name, bad)
			}
		}
		require.False(t, paused())
		require.Equal(t, http.StatusOK, operator.post("queue.pause", body, "Sec-Fetch-Site", "same-origin").Code)
		require.True(t, paused())
		require.Contains(t, log.String(), `result="Paused queue mail"`)
		require.Contains(t, operator.get("events?kind=action").Body.String(), "Paused queue mail")
	})
}

func TestValuesAreSentOnlyWithPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const secret = "hunter2"
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		_, err := n.KV("").Txn(ctx, func(tx *kv.Tx) error {
			tx.Put("password", []byte(secret))
			tx.Put(once.Prefix+secret, nil)
			return nil
		})
		require.NoError(t, err)
		_, err = n.Mutex(once.Prefix + secret).Lock(ctx)
		require.NoError(t, err)
		_, err = n.Election("e").Campaign(ctx, []byte(secret))
		require.NoError(t, err)

		q, err := workqueue.Open[string](n, "q", workqueue.Config{})
		require.NoError(t, err)
		go func() {
			_ = q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return workqueue.Dead(errors.New(secret)) }, workqueue.Workers{})
		}()
		id, err := q.Submit(ctx, secret)
		require.NoError(t, err)
		_, err = q.Wait(ctx, id)
		require.NoError(t, err)

		fail := func(context.Context, saga.Call, *string) error { return errors.New(secret) }
		s, err := saga.Open(n, "s", saga.Config{}, saga.Step[string]{Name: "a", Final: true, Attempts: 1, Do: fail})
		require.NoError(t, err)
		go func() { _ = s.Handle(ctx, workqueue.Workers{}) }()
		require.NoError(t, s.Start(ctx, "r", secret))
		_, err = s.Wait(ctx, "r")
		require.NoError(t, err)

		hidden, shown := newClient(t, n, Config{}), newClient(t, n, Config{Authorize: AllowAll})
		for _, view := range []string{"key?id=password", "locks", "elections", "tasks?queue=q", "task?queue=q&id=" + string(id), "runs?name=s", "run?name=s&id=r"} {
			require.Contains(t, shown.get(view).Body.String(), secret, view)
			w := hidden.get(view)
			require.Equal(t, http.StatusOK, w.Code, view)
			require.NotContains(t, w.Body.String(), secret, view)
		}
		for view := range views {
			require.NotContains(t, hidden.get(view).Body.String(), secret, view)
		}
		for _, probe := range []string{"keys?prefix=", "key?id=", "locks?prefix=", "lock?name="} {
			require.Equal(t, http.StatusForbidden, hidden.get(probe+once.Prefix+"h").Code, probe)
		}
		require.Empty(t, read[locksView](hidden, "locks?after="+once.Prefix+"a").Rows, "a cursor must not tell where hidden names are")
	})
}
