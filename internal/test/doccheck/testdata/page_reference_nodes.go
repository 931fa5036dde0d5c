package page

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTwoMachinesSurviveAllButACrashOfTheVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		write := func(i int) error {
			ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second) // longer than ReplaceAfter
			defer cancel()
			_, err := c.Node(i).KV("").Put(ctx, "key", nil)
			return err
		}
		restart := func(i int) {
			c.Restart(i)
			require.NoError(t, c.Node(i).Ready(t.Context()))
		}
		for i := range 2 {
			require.NoError(t, c.Node(i).Leave(t.Context()))
			require.NoError(t, write(1-i), "after node %d has left", i)
			restart(i)
		}
		voter := c.Index(c.WaitLeader(t.Context()))
		standby := 1 - voter
		c.Crash(standby)
		require.NoError(t, write(voter))
		restart(standby)
		c.Crash(voter)
		require.Error(t, write(standby))
		restart(voter)
		require.NoError(t, write(standby))
	})
}
