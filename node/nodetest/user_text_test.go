package nodetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

const (
	rawChars    = "\r\n\x1b\x7f\u009b\u2028\u202e"
	rawText     = "x" + rawChars + "y"
	escapedText = `x\r\n\x1b\x7f\u009b\u2028\u202ey`
)

func errorOf[T any](_ T, err error) error { return err }

func firstErrorOf[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

func TestTextOfOneUserIsEscapedInTheErrorsOfAnother(t *testing.T) {
	for name, errorFor := range map[string]func(*testing.T, *node.Node) error{
		"owner label": func(t *testing.T, n *node.Node) error {
			require.NoError(t, errorOf(n.Mutex("m").Lock(t.Context(), lock.WithOwner(rawText))))
			var locked *lock.LockedError
			require.ErrorAs(t, errorOf(n.Mutex("m").TryLock(t.Context())), &locked)
			require.Equal(t, rawText, locked.Holder.Label)
			return locked
		},
		"reason of a revocation": func(t *testing.T, n *node.Node) error {
			h, err := n.Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.NoError(t, n.Mutex("m").Revoke(t.Context(), 0, rawText))
			<-h.Context().Done()
			return context.Cause(h.Context())
		},
		"reason for closing a session": func(t *testing.T, n *node.Node) error {
			s, err := n.Session(t.Context(), time.Minute)
			require.NoError(t, err)
			require.NoError(t, n.Admin().CloseSession(t.Context(), s.ID(), rawText))
			<-s.Context().Done()
			var ended *session.EndedError
			require.ErrorAs(t, context.Cause(s.Context()), &ended)
			require.Equal(t, rawText, ended.Reason)
			return context.Cause(s.Context())
		},
		"reason for cancelling a task": func(t *testing.T, n *node.Node) error {
			q, err := workqueue.Open[int](n, "q", workqueue.Config{})
			require.NoError(t, err)
			id, err := q.Submit(t.Context(), 1)
			require.NoError(t, err)
			require.NoError(t, q.Cancel(t.Context(), id, rawText))
			result, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Contains(t, result.Err, rawText)
			return result.Into(new(int))
		},
		"cached error of once": func(t *testing.T, n *node.Node) (err error) {
			for range 2 {
				_, _, err = once.Do(t.Context(), n, "k", func(context.Context, lock.Token) (int, error) {
					return 0, errors.New(rawText)
				}, once.CacheErrors(func(error) bool { return true }))
			}
			return err
		},
		"error of a peer": func(*testing.T, *node.Node) error {
			return &transport.RemoteError{Code: transport.Internal, Message: rawText}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				require.ErrorContains(t, errorFor(t, nodetest.Single(t)), escapedText)
			})
		})
	}
}

func TestABadNameMakesAShortErrorOfOneLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		bad, store := strings.Repeat(rawText, 10_000), n.KV("")
		numbers, rate := kv.MapOf[int](store), limit.Limit{Rate: 1, Per: time.Second, Burst: 1}
		_, _, mapGet := numbers.Get(ctx, bad)
		_, _, onceDo := once.Do(ctx, n, bad, func(context.Context, lock.Token) (int, error) { return 0, nil })
		for name, err := range map[string]error{
			"Put":            errorOf(store.Put(ctx, bad, nil)),
			"Put OnceKey":    errorOf(store.Put(ctx, "k", nil, kv.OnceKey(bad))),
			"Get":            errorOf(store.Get(ctx, bad)),
			"Delete":         errorOf(store.Delete(ctx, bad)),
			"Append":         errorOf(store.Append(ctx, bad, nil)),
			"Swap":           errorOf(store.Swap(ctx, bad, nil)),
			"Scan":           firstErrorOf(store.Scan(ctx, bad)),
			"Children":       firstErrorOf(store.Children(ctx, bad)),
			"Watch":          firstErrorOf(store.Watch(ctx, bad)),
			"Tx.Get":         errorOf(store.Txn(ctx, func(tx *kv.Tx) error { return errorOf(tx.Get(bad)) })),
			"Tx.Put":         errorOf(store.Txn(ctx, func(tx *kv.Tx) error { tx.Put(bad, nil); return nil })),
			"Map.Get":        mapGet,
			"Map.Put":        errorOf(numbers.Put(ctx, bad, 1)),
			"Map.Update":     errorOf(numbers.Update(ctx, bad, nil)),
			"Lock":           errorOf(n.Mutex(bad).Lock(ctx)),
			"Lock option":    errorOf(n.Mutex(bad).Lock(ctx, nil)),
			"Do":             n.Mutex(bad).Do(ctx, nil),
			"RLock":          errorOf(n.RWMutex(bad).RLock(ctx, nil)),
			"LockAll":        errorOf(n.LockAll(ctx, strings.Split(bad, "y"))),
			"Acquire":        errorOf(n.Semaphore(bad, 1).Acquire(ctx, 0)),
			"Resize":         n.Semaphore(bad, 1).Resize(ctx, 0),
			"Admit":          n.Fence().Admit(ctx, bad, 0),
			"Campaign":       errorOf(n.Election(bad).Campaign(ctx, nil, nil)),
			"Observe":        firstErrorOf(n.Election(bad).Observe(ctx)),
			"Transfer":       n.Election("e").Transfer(ctx, bad),
			"Add":            errorOf(n.Counter(bad).Add(ctx, 1)),
			"Next":           errorOf(n.Counter(bad).Next(ctx)),
			"Allow key":      errorOf(n.Limiter("l", rate).Allow(ctx, bad, 1)),
			"Allow":          errorOf(n.Limiter(bad, rate).Allow(ctx, "k", 1)),
			"Set":            n.Limiter(bad, rate).Set(ctx, rate),
			"CountDown":      n.Latch(bad, 1).CountDown(ctx),
			"Latch.Wait":     n.Latch(bad, 1).Wait(ctx),
			"Enter":          errorOf(n.Barrier(bad, 1).Enter(ctx)),
			"Barrier.Leave":  n.Barrier(bad, 1).Leave(ctx),
			"once.Do":        onceDo,
			"Open":           errorOf(workqueue.Open[int](n, bad, workqueue.Config{})),
			"Unique":         errorOf(q.Submit(ctx, 1, workqueue.Unique(bad, 0))),
			"After":          errorOf(q.Submit(ctx, 1, workqueue.After(workqueue.TaskID(bad)))),
			"Queue.Wait":     errorOf(q.Wait(ctx, workqueue.TaskID(bad))),
			"Wait volatile":  errorOf(q.Wait(ctx, workqueue.TaskID("v1-1-"+bad))),
			"Cancel":         q.Cancel(ctx, workqueue.TaskID(bad), ""),
			"List":           firstErrorOf(q.List(ctx, workqueue.Filter{States: []string{bad}})),
			"Cron":           q.Cron(ctx, bad, workqueue.Every(time.Hour), func(time.Time) int { return 0 }, workqueue.RunAll),
			"cron.Parse":     errorOf(cron.Parse(bad, nil)),
			"Holds":          firstErrorOf(n.Admin().Holds(ctx, bad)),
			"Admin.Transfer": n.Admin().Transfer(ctx, bad),
			"Config.Name":    errorOf(node.Start(ctx, node.Config{Name: bad})),
			"Config.Cluster": errorOf(node.Start(ctx, node.Config{Cluster: bad})),
			"Config.Labels":  errorOf(node.Start(ctx, node.Config{Labels: map[string]string{bad: ""}})),
			"Config.Listen":  errorOf(node.Start(ctx, node.Config{Listen: bad})),
		} {
			require.Error(t, err, name)
			// A joined error has a line for each fault.
			if text := err.Error(); len(text) > 4096 || strings.ContainsAny(text, "\r\x1b\u009b") {
				t.Errorf("%s: an error of %d bytes: %.200q", name, len(text), text)
			}
		}
	})
}

// handlerPage returns what the handler of n serves at path within a second.
func handlerPage(t *testing.T, n *node.Node, path string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, localRequest(ctx, path))
	require.Equal(t, http.StatusOK, w.Code, path)
	return w.Body.String()
}

func TestTheHandlerEscapesLabelsAndKeepsTheirValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
			c.Zone, c.Labels = rawText, map[string]string{"note": rawText}
		})).Node(0)
		require.NoError(t, errorOf(n.Mutex("m").Lock(t.Context(), lock.WithOwner(rawText))))
		for _, path := range []string{"/report", "/events", "/metrics"} {
			page := handlerPage(t, n, path)
			require.False(t, strings.ContainsAny(page, strings.ReplaceAll(rawChars, "\n", "")), "%s: %q", path, page)
		}
		var r node.Report
		require.NoError(t, json.Unmarshal([]byte(handlerPage(t, n, "/report")), &r))
		require.Equal(t, rawText, r.Members.First[0].Zone)
		require.Equal(t, rawText, r.State.Locks.First[0].Holders[0].Label)
	})
}

func TestTheHandlerShowsNoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const private = "card-4111"
		n, ctx := nodetest.Single(t), t.Context()
		check := func(context.Context) error {
			for _, path := range []string{"/report", "/events", "/metrics", "/readyz", "/livez"} {
				require.NotContains(t, handlerPage(t, n, path), private, path)
			}
			return nil
		}
		q, err := workqueue.Open[string](n, "q", workqueue.Config{})
		require.NoError(t, err)
		require.NoError(t, errors.Join(
			errorOf(n.KV("").Put(ctx, private, []byte(private), kv.OnceKey(private))),
			errorOf(n.Limiter("l", limit.Limit{Rate: 1, Per: time.Hour, Burst: 1}).Allow(ctx, private, 1)),
			errorOf(n.Counter(private).Add(ctx, 1)),
			errorOf(n.Barrier(private, 1).Enter(ctx)),
			n.Latch(private, 2).CountDown(ctx),
			errorOf(q.Submit(ctx, private, workqueue.Unique(private, 0), workqueue.OrderKey(private))),
			errorOf(n.Election("e").Campaign(ctx, []byte(private))),
			errorOf(n.Mutex("invoice/42").Lock(ctx)),
		))
		_, _, err = once.Do(ctx, n, private, func(ctx context.Context, token lock.Token) (string, error) {
			return private, n.Fence().Run(ctx, private, token, check)
		})
		require.NoError(t, err)
		require.NoError(t, check(ctx), "a free lock is listed too")
		require.Contains(t, handlerPage(t, n, "/report"), `"name":"invoice/(hidden)"`)
	})
}

// localRequest is a request from this machine.
func localRequest(ctx context.Context, path string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	r.RemoteAddr = "127.0.0.1:40000"
	return r
}
