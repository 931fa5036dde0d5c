package nodetest_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheLeaderHookFollowsStatusOnVotersAndClients(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		last := map[string]observe.Leader{}
		c := nodetest.New(t, 4, nodetest.Configure(clients), withHooks(observe.Hooks{Leader: func(l observe.Leader) {
			mu.Lock()
			defer mu.Unlock()
			if l.Name == "" {
				l.Term = 0
			}
			last[l.Node] = l
		}}))
		hears := func(i int, some bool) {
			t.Helper()
			n := c.Node(i)
			until(t, time.Minute, n.Name()+" reports what Status shows", func() bool {
				want := observe.Leader{Node: n.Name()}
				if s := status(t, n); s.Leader != "" {
					want.Name, want.Term = s.Leader, s.Term
				}
				mu.Lock()
				defer mu.Unlock()
				return (want.Name != "") == some && last[n.Name()] == want
			})
		}
		for i := range 4 {
			hears(i, true)
		}

		old := c.Index(c.WaitLeader(t.Context()))
		c.Isolate(old)
		c.Isolate(3)
		hears(old, false)
		hears(3, false)
		c.Heal()
		for i := range 4 {
			hears(i, true)
		}

		require.NoError(t, c.Node(3).Close())
		mu.Lock()
		defer mu.Unlock()
		require.NotEmpty(t, last["n3"].Name, "closing is not a loss of the leader")
	})
}
