package sqlite

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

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
