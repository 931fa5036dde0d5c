package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

type newsletter struct {
	Subject string   `msgpack:"subject"`
	To      []string `msgpack:"to"`
}

type mail struct {
	Subject string `msgpack:"subject"`
	To      string `msgpack:"to"`
}

// nearlyFill sets the lowest memory_bytes, and stores keys that take 70% of it.
func nearlyFill(ctx context.Context, t *testing.T, n *node.Node) {
	require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
	for i := range 40 {
		_, err := n.KV("ballast/").Put(ctx, fmt.Sprint(i), make([]byte, 1<<20))
		require.NoError(t, err)
	}
}

func TestTheManualsFanOutDrainsAFullClusterWithoutRepeats(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a := limited(t), startAgent(t)
		n := join(t, a)
		nearlyFill(ctx, t, n)
		newsletters, err := workqueue.Open[newsletter](n, "newsletters", workqueue.Config{})
		require.NoError(t, err)
		mails, err := workqueue.Open[mail](n, "mail", workqueue.Config{})
		require.NoError(t, err)

		letter := newsletter{Subject: strings.Repeat("x", 100_000)}
		for i := range 100 {
			letter.To = append(letter.To, fmt.Sprint(i))
		}
		id, err := newsletters.Submit(ctx, letter)
		require.NoError(t, err)

		blocks := snippets(t, map[string]string{"py": "python", "js": "js"}[l.name], a)
		launch(t, l.program(t, blocks[0]+blocks[len(blocks)-1], nil))

		// Mail is sent only when an attempt has ended, so the first one is refused however fast the machine is.
		var sent []string
		for done, rounds := false, 0; !done; {
			require.True(t, pause(ctx, 20*time.Millisecond), "%d mails are sent", len(sent))
			parent, err := newsletters.Info(ctx, id)
			require.NoError(t, err)
			if parent.State == "ready" || parent.State == "running" {
				continue
			}

			sent = append(sent, takeMail(ctx, t, mails)...)
			require.Equal(t, letter.To[:min(len(sent), len(letter.To))], sent, "each address once")
			done = parent.State == "done"
			require.False(t, done && rounds == 0, "the fan-out was never refused")
			rounds++
		}
		require.Equal(t, letter.To, sent)
	})
}

// takeMail finishes the ready tasks, and returns their addresses.
func takeMail(ctx context.Context, t *testing.T, mails *workqueue.Queue[mail]) (addresses []string) {
	stats, err := mails.Stats(ctx)
	require.NoError(t, err)
	for range stats.Ready {
		task, err := mails.Reserve(ctx, patience)
		require.NoError(t, err)
		addresses = append(addresses, task.Payload.To)
		require.NoError(t, task.Ack(ctx))
	}
	return addresses
}
