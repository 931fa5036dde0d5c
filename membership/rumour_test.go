package membership

import (
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestRumoursTravelWithProbesUnlessTheyAreEmptyOrTooLong(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		nodes := group(t, mem, 5, seedsOf(5))
		defer stopAll(nodes...)
		var mu sync.Mutex
		heard := map[string]string{}
		longest := strings.Repeat("x", maxRumour)
		for i, says := range []string{"busy", longest, "", longest + "x"} {
			nodes[i+1].Piggyback(func() []byte { return []byte(says) }, func(string, []byte) {})
		}
		nodes[0].Piggyback(func() []byte { return nil }, func(from string, rumour []byte) {
			mu.Lock()
			defer mu.Unlock()
			heard[from] = string(rumour)
		})
		time.Sleep(15 * time.Second)
		synctest.Wait()
		mu.Lock()
		all := maps.Clone(heard)
		mu.Unlock()
		require.Equal(t, map[string]string{nodes[1].self.Name: "busy", nodes[2].self.Name: longest}, all)
	})
}
