package workqueue_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheRecipeForSchedulesOutlivesAKeyThatIsNoValidName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "digests", workqueue.Config{})
		require.NoError(t, err)
		store, long := n.KV("schedules/"), strings.Repeat("x", 300)
		go func() { _ = followSchedules(t.Context(), store, q) }() // it ends with the test
		_, err = store.Put(t.Context(), long, []byte("@every 1h"))
		require.NoError(t, err)
		time.Sleep(time.Second)
		_, err = store.Delete(t.Context(), long)
		require.NoError(t, err)
		_, err = store.Put(t.Context(), "ada", []byte("@every 1h"))
		require.NoError(t, err)
		time.Sleep(time.Second)
		schedules, err := q.Crons(t.Context())
		require.NoError(t, err)
		require.Len(t, schedules, 1)
	})
}
