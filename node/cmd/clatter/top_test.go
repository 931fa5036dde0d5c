package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func TestTopShowsTheLocksOfACluster(t *testing.T) {
	t.Parallel()
	c := shared(t)
	hold, err := c.node(t).Mutex("top/\u202eevil").Lock(t.Context())
	require.NoError(t, err)
	eventually(t, "top shows the lock", func() bool {
		out := c.ok(t, "top", "-n1")
		require.NotContains(t, out, "\u202e")
		return strings.Contains(out, `top/\u202eevil`)
	})
	require.NoError(t, hold.Unlock(t.Context()))

	lines := strings.Split(strings.TrimSpace(c.ok(t, "top", "-n2", "--interval=100ms", "-o=json")), "\n")
	require.Len(t, lines, 2)
	var frame topFrame
	require.NoError(t, json.Unmarshal([]byte(lines[1]), &frame))
	require.Equal(t, "n1", frame.Status.Leader)
}

func TestTopComputesRatesBetweenFrames(t *testing.T) {
	t.Parallel()
	sample := func(second int64, applied uint64, succeeded, holds int) *doctor.Survey {
		s := &doctor.Survey{Taken: time.Unix(second, 0), Raft: node.Status{Applied: applied}, State: &node.State{}}
		s.State.Queues.First = []node.QueueReport{{Name: "mail", Succeeded: succeeded}}
		s.State.Locks.First = []lock.Info{{Name: "cron", Usage: lock.Usage{Holds: holds}}}
		return s
	}
	require.Nil(t, newTopFrame("c", nil, sample(10, 100, 7, 1)).Queues[0].SucceededRate)

	f := newTopFrame("c", sample(10, 100, 7, 1), sample(12, 300, 17, 4))
	require.Equal(t, []float64{100, 5, 1.5}, []float64{*f.Entries, *f.Queues[0].SucceededRate, *f.Locks[0].HoldRate})

	restored := newTopFrame("c", sample(10, 100, 7, 1), sample(12, 300, 2, 4))
	require.Nil(t, restored.Queues[0].SucceededRate)
}
