package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func addReaders(t *testing.T, n *node.Node, count int) (holds []*lock.Hold) {
	t.Helper()
	for range count {
		h, err := n.RWMutex("m").RLock(t.Context())
		require.NoError(t, err)
		holds = append(holds, h)
	}
	return holds
}

// revocationOf returns the body of the action that a page offers for a lock.
func revocationOf(t *testing.T, row *lockRow) string {
	t.Helper()
	holds, err := json.Marshal(row.Holds)
	require.NoError(t, err)
	return fmt.Sprintf(`{"name":%q,"holds":%s}`, row.Name, holds)
}

func TestARevocationSparesALaterReader(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		c := newClient(t, n, Config{Authorize: AllowAll})
		shown := addReaders(t, n, 3*listedOwners)
		body := revocationOf(t, &read[locksView](c, "locks").Rows[0])
		later := addReaders(t, n, 1)[0]

		require.Contains(t, c.post("lock.revoke", body).Body.String(), fmt.Sprintf("from %d holders", len(shown)))
		time.Sleep(2 * revokeGrace)
		for _, h := range shown {
			require.Error(t, h.Context().Err())
		}

		time.Sleep(time.Minute)
		require.Contains(t, c.post("lock.revoke", body).Body.String(), "nothing was revoked")
		require.NoError(t, later.Verify(t.Context()))
	})
}

func TestARevocationBeforeFinalizationIsRefusedIfItWouldHitALaterReader(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		manual := nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = node.FinalizeManually })
		n := nodetest.New(t, 1, manual).Node(0)
		c := newClient(t, n, Config{Authorize: AllowAll})
		addReaders(t, n, 2)
		body := revocationOf(t, new(read[lockRow](c, "lock?name=m")))
		later := addReaders(t, n, 1)[0]

		require.Contains(t, c.post("lock.revoke", body).Body.String(), "readers that were not shown")
		time.Sleep(2 * revokeGrace)
		require.NoError(t, later.Verify(t.Context()))

		require.NoError(t, later.Unlock(t.Context()))
		w := c.post("lock.revoke", body)
		require.Equal(t, http.StatusOK, w.Code)
		require.Contains(t, w.Body.String(), "from 2 holders")
	})
}
