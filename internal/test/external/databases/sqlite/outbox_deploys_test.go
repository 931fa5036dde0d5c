package sqlite

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func TestARowThatNeedsANewerClusterVersionWaitsForIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = node.FinalizeManually }))
		r := outboxsuite.New(t, c.Node(0), inMemory(t), outbox.Config{})
		other := r.Queue("other", workqueue.Config{})
		r.Commit(r.Mail, "first", workqueue.FairKey("tenant"))
		r.Commit(r.Mail, "second")
		r.Commit(other, "unrelated")
		r.Relay()
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"unrelated"}, r.Tasks(other))
		s, err := r.Box.Status(t.Context())
		require.NoError(t, err)
		require.Zero(t, s.Parked)
		require.Contains(t, s.Err, "version")

		require.NoError(t, r.Node.Admin().Finalize(t.Context()))
		r.Expect("first", "second")
	})
}

func TestRaisingKeepExtendsTheRowsThatAreKeptAlready(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{Keep: time.Second})
		r.Commit(r.Mail, "kept")
		stop := r.Relay()
		r.Flush()
		stop()
		outboxsuite.New(t, r.Node, r.DB, outbox.Config{Table: r.Config.Table, Keep: 12 * time.Second}).Relay()
		time.Sleep(11 * time.Second)
		require.Equal(t, 1, r.Rows())
		time.Sleep(5 * time.Second)
		require.Zero(t, r.Rows())
	})
}
