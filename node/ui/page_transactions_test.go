package ui

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestCoordinatorsArePagedAndTheirErrorsHiddenFromGuests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		for i := range listedCoordinators + 1 {
			_, err := n.KV(twophase.Prefix).Put(t.Context(), fmt.Sprint("report/c", 10+i), []byte(`{"in_doubt":[{"error":"secret"}],"unreachable":[{"error":"secret"}]}`))
			require.NoError(t, err)
		}
		guest, admin := newClient(t, n, Config{}), newClient(t, n, Config{Authorize: AllowAll})
		require.NotContains(t, guest.get("twophase").Body.String(), "secret")
		rest := read[list[coordinatorRow]](admin, "twophase?after="+read[list[coordinatorRow]](guest, "twophase").Next).Rows
		require.Len(t, rest, 1)
		require.Equal(t, "secret", rest[0].Report.InDoubt[0].Err)
	})
}
