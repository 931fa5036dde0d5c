package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

// Protocol 31: two nodes of one name that met only after a partition. The later one
// goes on, without any back and forth; once it is gone the first is a member again.
func TestTheFirstOfANameIsAMemberAgainOnceItsTwinIsGone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, left := range []bool{true, false} {
		inBubble(t, func(t *testing.T, mem *memnet.Net) {
			nodes := group(t, mem, 3, seedsOf(3))
			mem.Isolate(ip(1))
			time.Sleep(time.Minute)
			twin := bring(t, mem, 5, seedsOf(3), func(c *nodeConfig) { c.name, c.boot = "n01", 9 })
			time.Sleep(time.Minute)
			mem.Heal()
			time.Sleep(3 * time.Minute)
			_, boot, _ := nodes[0].Lookup("n01")
			require.EqualValues(t, 9, boot)
			require.Error(t, nodes[1].net.Namesake())
			before := nodes[0].kinds("n01")
			require.Subset(t, []Kind{Joined, Failed, Conflict}, before)
			if left {
				require.NoError(t, twin.Leave(t.Context()))
				twin.stop()
			} else {
				twin.crash()
			}
			eventually(t, time.Minute, func() bool {
				for _, n := range nodes {
					if _, boot, _ := n.Lookup("n01"); boot != 1 || !n.sees("n00", "n01", "n02") {
						return false
					}
				}
				return true
			}, "the first is a member again")
			time.Sleep(5 * time.Minute)
			synctest.Wait()
			after := nodes[0].kinds("n01")[len(before):]
			require.Equal(t, Joined, after[len(after)-1])
			require.LessOrEqual(t, len(after), 3, "nothing goes back and forth: %v", after)
			require.NoError(t, nodes[1].net.Namesake())
			stopAll(nodes...)
		})
	}
}

// A node that restarts and goes for good leaves no past self behind.
func TestThePastOfANodeThatIsGoneNeverComesBack(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		nodes := group(t, mem, 3, seedsOf(3))
		nodes[2].crash()
		again := nodes[2].again(mem)
		time.Sleep(time.Second) // gossip has not missed the first start yet
		require.NoError(t, again.Leave(t.Context()))
		again.stop()
		time.Sleep(3 * time.Minute)
		for _, n := range nodes[:2] {
			require.NotContains(t, n.kinds("n02")[2:], Joined)
			require.True(t, n.sees("n00", "n01"))
		}
		stopAll(nodes[:2]...)
	})
}
