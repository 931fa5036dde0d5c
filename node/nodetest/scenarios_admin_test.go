package nodetest_test

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// gather returns all that a list has, and fails the test at an error.
func gather[T any](t *testing.T, all iter.Seq2[T, error]) (some []T) {
	t.Helper()
	for one, err := range all {
		require.NoError(t, err)
		some = append(some, one)
	}
	return some
}

func nodes(owners []lock.Owner) (names []string) {
	for _, o := range owners {
		names = append(names, o.Node)
	}
	return names
}

func TestEveryNodeSeesWhoHoldsAndWhoWaits(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) { c.NonVoter, c.Expect = i == 3, 3 }))
		h, err := c.Node(0).Mutex("orders/1").Lock(t.Context(), lock.WithOwner("import"))
		require.NoError(t, err)
		_, err = c.Node(1).Mutex("other").Lock(t.Context())
		require.NoError(t, err)
		_, err = c.Node(2).Semaphore("pool", 3).Acquire(t.Context(), 2)
		require.NoError(t, err)
		for i := 1; i <= 2; i++ {
			go c.Node(i).Mutex("orders/1").Lock(context.Background())
			time.Sleep(time.Second) // one after the other
		}
		for i := range 4 {
			a := c.Node(i).Admin()
			all := gather(t, a.Holds(t.Context(), "orders/"))
			require.Len(t, all, 1)
			require.Equal(t, []string{"n0"}, nodes(all[0].Holders))
			require.Equal(t, "import", all[0].Holders[0].Label)
			require.Equal(t, []string{"n1", "n2"}, nodes(all[0].Waiters))
			require.Len(t, gather(t, a.Holds(t.Context(), "")), 2)
			require.Equal(t, 2, gather(t, a.Semaphores(t.Context(), ""))[0].Holders[0].Permits)
			edges, err := a.WaitGraph(t.Context())
			require.NoError(t, err)
			require.Len(t, edges, 2)
			require.Equal(t, lock.Edge{Waiter: all[0].Waiters[1], Holder: all[0].Holders[0], Lock: "orders/1"}, edges[1])
		}
		time.Sleep(8 * time.Second)
		require.NoError(t, h.Unlock(t.Context()))
		info := gather(t, c.Node(3).Admin().Holds(t.Context(), "orders/"))[0]
		require.Equal(t, []string{"n1"}, nodes(info.Holders))
		require.Equal(t, 1, info.Usage.Waits)
		require.InDelta(t, 10*time.Second, info.Usage.Held, float64(time.Second))
		require.InDelta(t, 10*time.Second, info.Usage.Waited, float64(time.Second))
	})
}

func TestAListOfManyPagesMissesNoName(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for i := range 25 {
			var names []string
			for k := range 100 {
				names = append(names, fmt.Sprintf("m/%04d", i+25*k))
			}
			_, err := c.Node(i%3).LockAll(t.Context(), names)
			require.NoError(t, err)
		}
		before := ""
		n := 0
		for l, err := range c.Node(0).Admin().Holds(t.Context(), "m/") {
			require.NoError(t, err)
			require.Greater(t, l.Name, before)
			before = l.Name
			n++
		}
		require.Equal(t, 2500, n)
		for _, err := range c.Node(0).Admin().Holds(t.Context(), "\n") {
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

func TestAnOperatorEndsASessionOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s, err := c.Node(0).Session(t.Context(), time.Minute)
		require.NoError(t, err)
		h, err := c.Node(0).Mutex("m").Lock(t.Context(), lock.WithSession(s))
		require.NoError(t, err)
		a := c.Node(1).Admin()
		r, err := a.Report(t.Context())
		require.NoError(t, err)
		all := gather(t, a.Sessions(t.Context()))
		require.Equal(t, len(all), r.State.Sessions.Total)
		require.Len(t, r.State.Sessions.First, r.State.Sessions.Total)
		i := slices.IndexFunc(all, func(one session.Info) bool { return one.ID == s.ID() })
		require.Equal(t, "n0 1m0s 1", fmt.Sprint(all[i].Node, " ", all[i].TTL, " ", all[i].Holds))
		require.NoError(t, a.CloseSession(t.Context(), s.ID(), "maintenance"))
		next, err := c.Node(2).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.False(t, h.Valid())
		require.ErrorContains(t, context.Cause(h.Context()), "maintenance")
		require.Equal(t, h.Token()+1, next.Token())
	})
}

func TestAnElectionTellsItsLeadersAndTheTimeWithoutOne(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		first, err := c.Node(0).Election("boss").Campaign(t.Context(), []byte("10.0.0.1"))
		require.NoError(t, err)
		began := time.Now()
		second := make(chan error)
		go func() {
			l, err := c.Node(1).Election("boss").Campaign(context.Background(), nil)
			if err == nil {
				time.Sleep(5 * time.Second)
				err = l.Resign(context.Background())
			}
			second <- err
		}()
		time.Sleep(5 * time.Second)
		base := numbertest.Base(t, c.Node(0))
		look := func() (who string) {
			info := gather(t, c.Node(2).Admin().Elections(t.Context(), "bo"))[0]
			return fmt.Sprint(info.Leader, " ", uint64(info.Epoch)-uint64(base), " ", string(info.Value), " ", nodes(info.Candidates), " ", info.Changes, " ", info.Vacant.Round(5*time.Second))
		}
		require.Equal(t, "n0 1 10.0.0.1 [n1] 0 0s", look())
		require.WithinDuration(t, began, gather(t, c.Node(2).Admin().Elections(t.Context(), ""))[0].Since, time.Second)
		require.NoError(t, first.Resign(t.Context()))
		require.Equal(t, "n1 2  [] 1 0s", look())
		require.NoError(t, <-second)
		time.Sleep(5 * time.Second)
		require.Equal(t, " 2  [] 2 5s", look(), "nobody leads, and it is still listed")
	})
}

func TestAReportSumsUpANodeAndItsCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) { c.NonVoter, c.Expect = i == 3, 3 }))
		for i := range 300 {
			_, err := c.Node(0).Mutex(fmt.Sprintf("m%03d", i)).Lock(t.Context())
			require.NoError(t, err)
		}
		for i := range 3 {
			go c.Node(i).Mutex("m200").Lock(context.Background())
		}
		go c.Node(1).Mutex("m299").Lock(context.Background())
		_, err := c.Node(1).Election("boss").Campaign(t.Context(), []byte("secret of the leader"))
		require.NoError(t, err)
		q, err := workqueue.Open[string](c.Node(2), "thumbs", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), "cat.png")
		require.NoError(t, err)
		time.Sleep(time.Second)

		r, err := c.Node(1).Admin().Report(t.Context())
		require.NoError(t, err)
		require.Equal(t, "nodetest n1", r.Cluster+" "+r.Node)
		require.Equal(t, c.WaitLeader(t.Context()), r.Raft.Leader)
		require.Equal(t, 4, r.Members.Total)
		require.False(t, r.State.Stale)
		require.Equal(t, 300, r.State.Locks.Used)
		require.Len(t, r.State.Locks.First, 100)
		require.Equal(t, "m200 3, m299 1, m000 0", fmt.Sprintf("%s %d, %s %d, %s %d",
			r.State.Locks.First[0].Name, r.State.Locks.First[0].Waiting,
			r.State.Locks.First[1].Name, r.State.Locks.First[1].Waiting,
			r.State.Locks.First[2].Name, r.State.Locks.First[2].Waiting))
		require.Equal(t, "n1", r.State.Elections.First[0].Leader)
		require.Empty(t, r.State.Elections.First[0].Value)
		require.Equal(t, 1, r.State.Queues.First[0].Ready)

		for _, wait := range []time.Duration{0, 5 * time.Second} { // before it knows that it is cut off, and after
			c.Isolate(1)
			time.Sleep(wait)
			began := time.Now()
			r, err = c.Node(1).Admin().Report(t.Context())
			require.NoError(t, err)
			require.LessOrEqual(t, time.Since(began), 2*time.Second, "it comes when it is needed most")
			require.Equal(t, wait > 0, r.State.Stale)
			require.Equal(t, 300, r.State.Locks.Used)
		}
		c.Isolate(3)
		time.Sleep(5 * time.Second)
		r, err = c.Node(3).Admin().Report(t.Context())
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.Nil(t, r.State)
		require.Equal(t, 4, r.Members.Total)

		code, body := served(t, c.Node(3), "/livez")
		require.Equal(t, http.StatusOK, code, "whoever restarts it loses what it still knows: %s", body)
		code, body = served(t, c.Node(3), "/readyz")
		require.Equal(t, http.StatusServiceUnavailable, code)
		require.Contains(t, body, "no quorum")
		code, body = served(t, c.Node(3), "/metrics")
		require.Equal(t, http.StatusOK, code)
		require.Contains(t, body, "clatter_members{")
		require.NotContains(t, body, "clatter_locks")
		code, body = served(t, c.Node(1), "/metrics")
		require.Equal(t, http.StatusOK, code)
		require.Contains(t, body, "\nclatter_state_stale 1\n")
	})
}

func served(t *testing.T, n *node.Node, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
	return w.Code, w.Body.String()
}
