package api_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestPutsOfDifferentCallersShareCommandsButNoPermissions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if caller := a.Node == "alice" || a.Node == "bob"; caller && !strings.HasPrefix(a.Name, a.Node+"/") {
					return errors.New("not its prefix")
				}
				return nil
			})
		}))
		n := c.Node(0)
		alice := mount(t, n, byHeader)
		other, err := n.Session(t.Context(), time.Minute)
		require.NoError(t, err)
		own, err := (*lease.Session)(other).Keeper().Default(t.Context())
		require.NoError(t, err)
		before := own.Sequence()

		// The callers take turns, and every third request is for the other's prefix.
		var replies [600]reply
		names := []string{"alice", "bob"}
		key := func(i int) string { return fmt.Sprint(names[(i+min(i%3, 1)+1)%2], "/", i) }
		var wg sync.WaitGroup
		for caller := range 120 {
			wg.Go(func() {
				for i := caller; i < len(replies); i += 120 {
					id := map[bool]string{true: fmt.Sprint("request-", i)}[i%5 == 0]
					replies[i] = alice.as(names[i%2]).send(t.Context(), "Put", fmt.Sprintf(`{"key":%q,"requestId":%q}`, key(i), id))
				}
			})
		}
		wg.Wait()
		require.Less(t, int(own.Sequence()-before), len(replies)*2/3, "commands")

		for i, r := range replies {
			e, err := n.KV("").Get(t.Context(), key(i))
			if i%3 == 0 {
				require.Equal(t, "denied", r.reason())
				require.Error(t, err)
				continue
			}
			require.NoError(t, err, r.Body)
			require.Equal(t, fmt.Sprint(uint64(e.Rev)), r.get("revision"))
		}
	})
}
