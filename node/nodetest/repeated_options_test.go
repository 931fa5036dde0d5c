package nodetest_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestRepeatedTaskOptionErasesNoConstraint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), openNumbers(t, nodetest.Single(t), workqueue.Config{})
		a, err := q.OpenGroup(ctx, 0)
		require.NoError(t, err)
		b, err := q.OpenGroup(ctx, 0)
		require.NoError(t, err)
		gpu, cache := map[string]string{"gpu": "1"}, map[string]string{"cache": "1"}

		for name, pair := range map[string][2]workqueue.TaskOption{
			"labels":   {workqueue.Affinity(gpu, true), workqueue.Affinity(cache, true)},
			"hardness": {workqueue.Affinity(gpu, true), workqueue.Affinity(gpu, false)},
			"InGroup":  {workqueue.InGroup(a), workqueue.InGroup(b)},
			"OrderKey": {workqueue.OrderKey("a"), workqueue.OrderKey("b")},
			"FairKey":  {workqueue.FairKey("a"), workqueue.FairKey("b")},
			"Unique":   {workqueue.Unique("a", 0), workqueue.UniqueUntilStarted("b")},
			"Debounce": {workqueue.Debounce("c", time.Second), workqueue.Debounce("d", time.Second)},
			"OnceKey":  {workqueue.OnceKey("a"), workqueue.OnceKey("b")},
		} {
			_, err = q.Submit(ctx, 0, pair[:]...)
			require.ErrorContains(t, err, "is given twice", name)
			_, err = q.SubmitSlice(ctx, []int{0}, pair[:]...)
			require.ErrorIs(t, err, consensus.ErrInvalid, name)
			err = q.PutCron(ctx, "tick", workqueue.Every(time.Hour), 0, workqueue.RunOnce, pair[:]...)
			require.ErrorContains(t, err, "is given twice", name)

			submitNumber(t, q, pair[0], pair[0])
			if name != "OnceKey" {
				_, err = q.SubmitAll(ctx, func(yield func(int, []workqueue.TaskOption) bool) { yield(0, pair[1:]) }, pair[0])
				require.NoError(t, err, "a task overrules the %s of its batch", name)
			}
		}

		_, err = q.Submit(ctx, 0, workqueue.Unique("k", time.Hour), workqueue.UniqueUntilStarted("k"))
		require.ErrorContains(t, err, "is given twice", "the second would erase the window")

		info, err := q.Info(ctx, submitNumber(t, q,
			workqueue.Priority(1), workqueue.Debounce("e", time.Second), workqueue.OrderKey("f"), workqueue.Priority(2)))
		require.NoError(t, err)
		require.Equal(t, 2, info.Priority)
		require.Equal(t, "f", info.OrderKey)
	})
}

func TestRepeatedOptionOfOtherCallsErasesNoConstraint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		var sessions [2]*session.Session
		var checks [2]session.Option
		for i := range 2 {
			var err error
			sessions[i], err = n.Session(ctx, time.Minute)
			require.NoError(t, err)
			checks[i] = session.WithHealth(time.Second, func(context.Context) error { return nil })
		}
		keys, store := [2]string{"a", "b"}, n.KV("")
		errOf := func(_ any, err error) error { return err }

		for name, call := range map[string]func(second int) error{
			"Put": func(i int) error { return errOf(store.Put(ctx, "k", nil, kv.OnceKey("a"), kv.OnceKey(keys[i]))) },
			"Ephemeral": func(i int) error {
				return errOf(store.Put(ctx, "e", nil, kv.Ephemeral(sessions[0]), kv.Ephemeral(sessions[i])))
			},
			"Add": func(i int) error {
				return errOf(n.Counter("c").Add(ctx, 1, counter.OnceKey("ca"), counter.OnceKey("c"+keys[i])))
			},
			"Lock": func(i int) error {
				return errOf(n.Mutex("m").Lock(ctx, lock.WithSession(sessions[0]), lock.WithSession(sessions[i])))
			},
			"Session": func(i int) error { return errOf(n.Session(ctx, time.Minute, checks[0], checks[i])) },
		} {
			require.ErrorContains(t, call(1), "is given twice", name)
			require.NoError(t, call(0), name)
		}

		_, err := store.Get(ctx, "k", kv.AtLeast(1<<62), kv.AtLeast(1))
		require.ErrorIs(t, err, consensus.ErrInvalid, "the higher revision has not happened")

		do := func(first string) error {
			_, _, err := once.Do(ctx, n, "pay", func(context.Context, lock.Token) (int, error) { return 0, errBounced },
				once.Input([]byte(first)), once.Input([]byte("EUR")),
				once.CacheErrors(func(err error) bool { return errors.Is(err, errBounced) }),
				once.CacheErrors(func(error) bool { return false }))
			return err
		}
		require.Error(t, do("5"))
		require.ErrorAs(t, do("5"), new(*once.ResultError))
		require.ErrorIs(t, do("6"), once.ErrKeyReused)
	})
}

func TestOwnInputKeepsTheChecksOfOnceHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write([]byte(r.Header.Get("Authorization"))) })
		h := once.Handler(nodetest.Single(t), func(*http.Request) string { return "" }, echo, once.Input([]byte("v2")))
		answerTo := func(credentials string) string {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("{}"))
			r.Header.Set(once.KeyHeader, "k")
			r.Header.Set("Authorization", credentials)
			h.ServeHTTP(w, r)
			return w.Body.String()
		}
		require.Equal(t, "Bearer first", answerTo("Bearer first"))
		require.NotContains(t, answerTo("Bearer second"), "Bearer first")
	})
}
