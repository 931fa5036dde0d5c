package api_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestSubmitsWithARequestIDDoNotWaitForEachOther(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(t *testing.T) {
		const commit = 20 * time.Millisecond
		cluster := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: commit / 4}))
		c := mount(t, cluster.Node((cluster.Index(cluster.WaitLeader(t.Context()))+1)%3), api.Config{})
		submit := func(i int) {
			r := c.send(t.Context(), "SubmitTask", fmt.Sprintf(`{"queue":"q","payload":1,"requestId":"request-%d"}`, i))
			assert.Equal(t, http.StatusOK, r.Code, r.Body)
		}
		submit(-1)

		began := time.Now()
		var wg sync.WaitGroup
		for i := range 200 {
			wg.Go(func() { submit(i) })
		}
		wg.Wait()
		require.Less(t, time.Since(began), 10*commit)
	})
}
