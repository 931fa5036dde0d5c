package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

func TestWaitingWorkersAreServedInOrder(t *testing.T) {
	t.Parallel()
	for name, shared := range map[string]bool{"one session": true, "a session each": false} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, workqueue.Config{})
				var session string
				var waiting []<-chan reply
				for i := range 4 {
					if i == 0 || !shared {
						session = c.ok("OpenSession", `{"ttlMs":30000}`).get("session")
					}
					waiting = append(waiting, c.start("ReserveTask", `{"session":%q,"queue":"q"}`, session))
					time.Sleep(100 * time.Millisecond)
				}

				for i, next := range waiting {
					submitInt(t, q)
					time.Sleep(time.Second)
					synctest.Wait()
					require.Len(t, next, 1, "worker %d", i)
					c.ok("FinishTask", `{"reservation":%q}`, (<-next).get("task.reservation"))
				}
			})
		})
	}
}
