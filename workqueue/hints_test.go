package workqueue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
)

// noNews loses all news of work, so that gossip is the only way to learn of it.
func noNews(_, _, method string, _ bool) (bool, time.Duration) {
	return method == peermsg.MethodNotify || method == peermsg.MethodSpare, 0
}

func TestGossipMakesUpForLostNewsOfWork(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(n string) Handler[load] { return runs.handler(n, 0) })
		defer stop()
		w.set(func() { w.meddle = noNews })
		pass(time.Second)
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		submitAll(t, q, 10)
		pass(time.Second)
		require.Zero(t, runs.count())
		nodes[1].peer.probe(nodes[0].peer)
		pass(100 * time.Millisecond)
		require.Equal(t, 10, runs.count())
		require.Empty(t, nodes[0].peer.tell(), "an idle node says nothing")
	})
}

func TestHintsOfAnyNumberOfQueuesFitARumour(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		for i := range 100 {
			q, err := Open[load](nodes[0], fmt.Sprint(strings.Repeat("q", 200), i), Config{Mode: Volatile})
			require.NoError(t, err)
			submitAll(t, q, i+1)
		}
		var m peermsg.Gossip
		require.NoError(t, peermsg.Decode(nodes[0].peer.tell(), &m))
		require.Len(t, m.Hints, peermsg.MaxHints)
		for i := range m.Hints {
			require.Equal(t, 100-i, m.Hints[i].Tasks)
			m.Hints[i] = peermsg.Hint{Queue: 1<<32 - 1, Tasks: 1 << 30}
		}
		require.LessOrEqual(t, len(peermsg.Encode(&m)), 256)
	})
}
