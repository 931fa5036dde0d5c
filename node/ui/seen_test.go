package ui

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheDoctorDoesNotCallAClusterWithAFailedNodeHealthy(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := newClient(t, cluster.Node(0), Config{})
		require.False(t, read[overviewView](c, "overview").Doctor.Outdated)

		require.NoError(t, cluster.Node(2).Close())
		for failed := false; !failed; time.Sleep(100 * time.Millisecond) {
			v := read[overviewView](c, "overview")
			for _, m := range v.Members.Rows {
				failed = failed || m.State == membership.StateFailed
			}
			require.False(t, failed && len(v.Doctor.Findings) == 0 && !v.Doctor.Outdated)
		}
	})
}

func TestANodeThatIsAliveIsNotRemoved(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		w := newClient(t, cluster.Node(0), Config{Authorize: AllowAll}).post("raft.remove", `{"node":"`+cluster.Node(1).Name()+`"}`)
		require.Equal(t, http.StatusConflict, w.Code)
		require.Contains(t, w.Body.String(), "alive again")
	})
}

func TestARevocationMustNameItsHolder(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		held, err := n.Mutex("billing").Lock(t.Context())
		require.NoError(t, err)
		c := newClient(t, n, Config{Authorize: AllowAll})

		for _, holds := range []string{`[]`, `["1"]`, `["x/1"]`, `["1/1/1"]`} {
			require.Equal(t, http.StatusBadRequest, c.post("lock.revoke", `{"name":"billing","holds":`+holds+`}`).Code, holds)
		}
		require.NoError(t, held.Unlock(t.Context()))
	})
}

func TestASearchForOneErrorComesInPagesThatMissNothing(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		_, ids := settleOrders(t, n, "timeout", "timeout in db", "timeout", "timeout", "timeout in db")
		c := newClient(t, n, Config{Authorize: AllowAll})
		texts := "error=timeout&exact=" + inspect.ErrorCount{Err: "timeout"}.Digest()

		first := searched[tasksView](c, "search?queue=orders&limit=2&order=newest", texts)
		require.Equal(t, []string{ids[3], ids[2]}, idsOf(first))
		require.Equal(t, ids[:1], idsOf(searched[tasksView](c, "search?queue=orders&order=newest&after="+first.Next, texts)))
		require.Equal(t, 3, searched[countView](c, "count?queue=orders", texts).Tasks)
	})
}
