package ui

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestListsComeInPagesThatMissNothing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		const count = 2*pageSize + 7
		for i := range count {
			name := fmt.Sprintf("a&%03d", i)
			_, errLock := n.Mutex(name).Lock(ctx)
			_, errLead := n.Election(name).Campaign(ctx, nil)
			_, errKey := n.KV("dir/").Put(ctx, "\xff%"+name+strings.Repeat("/below", i%2), nil)
			own, errOwn := workqueue.Open[int](n, name, workqueue.Config{})
			shared, errShared := workqueue.Open[int](n, "shared", workqueue.Config{})
			require.NoError(t, errors.Join(errLock, errLead, errKey, errOwn, errShared))
			_, errOwn = own.Submit(ctx, i)
			_, errShared = shared.Submit(ctx, i)
			_, errSession := n.Session(ctx, time.Minute)
			require.NoError(t, errors.Join(errOwn, errShared, errSession))
		}
		c := newClient(t, n, Config{})
		for view, want := range map[string]int{
			"locks?": count, "elections?": count, "queues?prefix=a": count, "tasks?queue=shared": count, "keys?prefix=dir/": count,
			"sessions?": count + 1, // the node has its own
		} {
			seen := map[string]bool{}
			for after, more := "", true; more; more = after != "" {
				page := read[list[struct{ Name, ID string }]](c, view+"&after="+url.QueryEscape(after))
				require.LessOrEqual(t, len(page.Rows), pageSize, view)
				for _, row := range page.Rows {
					require.False(t, seen[row.Name+row.ID], "%s lists %v twice", view, row)
					seen[row.Name+row.ID] = true
				}
				after = page.Next
			}
			require.Len(t, seen, want, view)
		}
	})
}

func TestWithoutAQuorumPagesShowWhatTheNodeKnows(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := nodetest.New(t, 3), t.Context()
		n := cluster.Node(0)
		_, errLock := n.Mutex("known").Lock(ctx)
		_, errLead := n.Election("known").Campaign(ctx, nil)
		_, errKey := n.KV("").Put(ctx, "known", nil)
		q, errQueue := workqueue.Open[int](n, "known", workqueue.Config{})
		require.NoError(t, errors.Join(errLock, errLead, errKey, errQueue))
		_, err := q.Submit(ctx, 1)
		require.NoError(t, err)
		c := newClient(t, n, Config{})
		time.Sleep(time.Second)
		require.True(t, read[statusView](c, "status").Quorum)

		cluster.Crash(1, 2)
		time.Sleep(30 * time.Second)
		s := read[statusView](c, "status")
		require.False(t, s.Quorum)
		require.NotZero(t, s.LastQuorum)
		began := time.Now()
		for _, view := range []string{"locks", "elections", "keys", "queues", "queue?name=known"} {
			body := c.get(view).Body.String()
			require.Contains(t, body, `"known"`, view)
			require.Contains(t, body, `"stale":true`, view)
		}
		require.Equal(t, http.StatusServiceUnavailable, c.get("tasks?queue=known").Code)
		require.Zero(t, time.Since(began), "no page waits for the quorum")
		require.Contains(t, c.get("events").Body.String(), "No quorum is in reach of n0")

		cluster.Restart(1, 2)
		time.Sleep(30 * time.Second)
		require.True(t, read[statusView](c, "status").Quorum)
	})
}

func TestAKeyThatChangedIsNotDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		c := newClient(t, n, Config{Authorize: AllowAll})
		remove := func(k keyRow) int { return c.post("key.delete", fmt.Sprintf(`{"id":%q,"rev":"%d"}`, k.ID, k.Rev)).Code }
		put := func() keyRow {
			_, err := n.KV("").Put(t.Context(), "a\xff", nil)
			require.NoError(t, err)
			return read[list[keyRow]](c, "keys").Rows[0]
		}
		old, current := put(), put()
		require.Equal(t, []int{http.StatusConflict, http.StatusOK, http.StatusNotFound}, []int{remove(old), remove(current), remove(current)})
	})
}

func TestValuesAreFormattedForReading(t *testing.T) {
	deep := strings.Repeat("[", 70) + strings.Repeat("]", 70)
	for data, want := range map[string]value{
		"":                             {Format: "text"},
		`{"n":9007199254740993}`:       {Format: "json", Text: "{\n  \"n\": 9007199254740993\n}"},
		deep:                           {Format: "json", Text: deep},
		"\x81\xa1n\x07":                {Format: "msgpack", Text: "{\n  \"n\": 7\n}"},
		"\x81\xa1n":                    {Format: "binary", Text: "00000000  81 a1 6e                                          |..n|\n"},
		"a" + strings.Repeat("é", 200): {Format: "text", Text: "a" + strings.Repeat("é", 99), Truncated: true},
	} {
		require.Equal(t, want, *valueOf([]byte(data), 200), "%q", data)
	}
}

func TestTheStealMatrixKeepsTheMostActiveNodes(t *testing.T) {
	rows := []workqueue.Steals{{From: "z", By: []workqueue.NodeLoad{{Node: "y", Taken: 9}}}, {From: "y", Err: errors.New("no answer")}}
	for i := range matrixNodes {
		rows = append(rows, workqueue.Steals{From: fmt.Sprint("idle", i)})
	}
	m := matrixOf(append(rows, workqueue.Steals{From: "self"}), "self")
	y, z := matrixNodes-2, matrixNodes-1
	require.Equal(t, []string{"y", "z"}, m.Nodes[y:])
	require.Equal(t, 2, m.Omitted)
	require.Equal(t, 9, m.Taken[z][y])
	require.Nil(t, m.Taken[y])
}
