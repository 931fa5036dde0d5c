package saga_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// pages reads a whole list, and checks the size of each page.
func pages[E any](t *testing.T, limit int, list func(saga.Page) ([]E, string, error)) (all []E, count int) {
	for p := (saga.Page{Limit: limit}); ; {
		page, next, err := list(p)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page), limit)
		all, count, p.After = append(all, page...), count+1, next
		if next == "" {
			return all, count
		}
	}
}

func TestTheInspectorListsAndControlsRunsWithoutTheirType(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, in := t.Context(), saga.Inspect(n)
		sc := script{hooks: map[string]hook{"F": returns(errDown)}}
		s := open(t, n, sc.steps("aF")...)
		stop := handle(t, s, 4)
		for _, id := range []string{"s1", "s2", "s3"} {
			execute(t, s, id, "")
		}
		stop()
		require.NoError(t, s.Start(ctx, "r1", ""))
		for _, name := range []string{"orders/open", "orders%2Fopen", "a b"} {
			other, err := saga.Open(n, name, saga.Config{}, sc.steps("a")...)
			require.NoError(t, err)
			require.NoError(t, other.Start(ctx, "x", ""))
		}
		time.Sleep(time.Second)

		sagas, count := pages(t, 3, func(p saga.Page) ([]saga.Info, string, error) { return in.Sagas(ctx, p) })
		require.Equal(t, 2, count)
		sagas[1].Workers = 0 // a worker that has stopped may linger
		require.Equal(t, []saga.Info{{Name: "a b", Active: 1}, {Name: "orders", Active: 1, Stuck: 3}, {Name: "orders%2Fopen", Active: 1}, {Name: "orders/open", Active: 1}}, sagas)
		_, err := in.Saga(ctx, "order")
		require.ErrorIs(t, err, saga.ErrNotFound)

		runs, _ := pages(t, 3, func(p saga.Page) ([]saga.RunInfo, string, error) { return in.Unfinished(ctx, "orders", p) })
		stuck, _ := pages(t, 2, func(p saga.Page) ([]saga.RunInfo, string, error) { return in.Stuck(ctx, "orders", p) })
		require.Len(t, runs, 4)
		require.True(t, runs[0].CanAbort)
		require.Equal(t, runs[1:], stuck)
		require.Equal(t, saga.RunInfo{
			Saga: "orders", ID: "s1", Status: saga.Stuck, Step: "F", Err: "service down", Steps: []string{"a", "F"}, Final: "F",
			Failures: 2, CanSkip: true, Started: stuck[0].Started, Updated: stuck[0].Updated,
		}, stuck[0])
		require.True(t, stuck[0].Updated.After(stuck[0].Started))

		sc.on("F", nil)
		require.NoError(t, in.Abort(ctx, "orders", "r1", "by hand"))
		require.NoError(t, in.Redrive(ctx, "orders", "s2"))
		handle(t, s, 4)
		require.Equal(t, saga.Undone, wait(t, s, "r1").Status)
		require.Equal(t, saga.Done, wait(t, s, "s2").Status)
		info, err := in.Saga(ctx, "orders")
		require.NoError(t, err)
		require.Equal(t, []int{2, 1}, []int{info.Stuck, info.Workers})

		run, err := in.Run(ctx, "orders", "s2")
		require.NoError(t, err)
		require.Equal(t, "\xa2aF", string(run.State))
		doc, err := json.Marshal(run)
		require.NoError(t, err)
		require.Contains(t, string(doc), `"status":"done"`)
	})
}

func TestPagesAreBoundedAndMissNoRun(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := open(t, n, new(script).steps("a")...)
		var ids []string
		for i := range 40 {
			ids = append(ids, fmt.Sprintf("%02d", i))
			require.NoError(t, s.Start(t.Context(), ids[i], strings.Repeat("x", 60<<10)))
		}
		in := saga.Inspect(n)
		runs, count := pages(t, 1000, func(p saga.Page) ([]saga.RunInfo, string, error) {
			if p.After != "" { // a change among the earlier pages must not repeat a run
				require.NoError(t, s.Abort(t.Context(), p.After, ""))
			}
			return in.Unfinished(t.Context(), "orders", p)
		})
		require.Greater(t, count, 2, "a page has about 1 MiB")
		require.Len(t, runs, len(ids))
		typed := unfinished(t, s)
		require.Len(t, typed, len(ids))
		for i, id := range ids {
			require.Equal(t, []string{id, id}, []string{runs[i].ID, typed[i].ID})
		}
	})
}

func TestADamagedRecordHidesNoOtherRun(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := open(t, n, new(script).steps("a")...)
		for id, value := range map[string]string{"o1": "not msgpack", "o2": "\x82\xa5steps\x91\xa1a\xa2at\x07"} {
			require.NoError(t, s.Start(t.Context(), id, ""))
			_, err := n.KV(saga.Prefix).Put(t.Context(), "orders/open/"+id, []byte(value))
			require.NoError(t, err)
		}
		handle(t, s, 1)
		require.Equal(t, saga.Done, execute(t, s, "o3", "").Status)
		runs, _, err := saga.Inspect(n).Unfinished(t.Context(), "orders", saga.Page{})
		require.NoError(t, err)
		require.Len(t, runs, 2)
		for _, run := range runs {
			require.Contains(t, run.Err, "damaged")
			require.ErrorContains(t, s.Redrive(t.Context(), run.ID), "damaged")
		}
	})
}

func TestTheInspectorRefusesBadInput(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, in := context.Background(), saga.Inspect(n)
		for _, p := range []saga.Page{{Limit: -1}, {Limit: 1001}, {After: strings.Repeat("x", 257)}} {
			_, _, err := in.Sagas(ctx, p)
			requireInvalid(t, err, "the page's")
			_, _, err = in.Stuck(ctx, "orders", p)
			requireInvalid(t, err, "the page's")
		}
		for bad, text := range badTexts {
			_, err := in.Run(ctx, bad, "o1")
			requireInvalid(t, err, text)
			requireInvalid(t, in.Abort(ctx, bad, "o1", ""), text)
			requireInvalid(t, in.Redrive(ctx, bad, "o1"), text)
		}
		_, _, err := saga.Inspect(nil).Sagas(ctx, saga.Page{})
		requireInvalid(t, err, "Host is nil")
	})
}
