package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

const ownName = "127.0.1.1:7946"

// joinByHostNames gives three nodes the seeds that their host names resolve to on Debian.
func joinByHostNames(i int, c *node.Config) {
	c.Dir, c.InMemory = "", true
	c.Join = []string{"192.0.2.1:7946", "192.0.2.2:7946", "192.0.2.3:7946"}
	c.Listen, c.Join[i] = c.Join[i], ownName
}

func TestAClusterFormsAndReformsWhereOwnNamesAreLoopback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(joinByHostNames))
		_, err := c.Node(0).Counter("c").Add(t.Context(), 1)
		require.NoError(t, err)
		time.Sleep(time.Second)

		c.Crash(1, 2)
		c.Restart(1, 2)
		count, err := c.Node(1).Counter("c").Add(t.Context(), 1)
		require.NoError(t, err)
		require.GreaterOrEqual(t, count, int64(2))
	})
}

func TestALoopbackSeedThatMayBeAnotherNodeHoldsUpTheBootstrap(t *testing.T) {
	t.Parallel()
	for name, tune := range map[string]func(i int, c *node.Config){
		"another port": func(i int, c *node.Config) {
			if i < 3 {
				c.Join[i] = "127.0.1.1:7947"
			}
		},
		"nodes on loopback": func(i int, c *node.Config) {
			if i < 3 {
				c.Listen = fmt.Sprintf("127.0.0.%d:7946", i+1)
				c.Join = []string{"127.0.0.1:7946", "127.0.0.2:7946", "127.0.0.3:7946", "127.0.0.4:7946"}
			}
		},
		"it answers with another secret": func(int, *node.Config) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.Empty(t, 4, nodetest.Configure(func(i int, c *node.Config) {
					if c.Expect = 3; i < 3 {
						joinByHostNames(i, c)
					} else {
						c.Listen, c.Join, c.Expect, c.Secret = ownName, nil, 1, "the secret of another cluster"
					}
					tune(i, c)
				}))
				for _, i := range []int{3, 0, 1, 2} {
					require.NoError(t, c.Begin(t.Context(), i))
				}
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				require.ErrorContains(t, c.Node(0).Ready(ctx), "bootstrap waits until")
			})
		})
	}
}
