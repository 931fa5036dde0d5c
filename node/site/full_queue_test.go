package site_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAFullQueueOfAnotherSiteAnswersPromptlyAgainAfterAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 1, 1, sitetest.Everything), f.Add("nyc", 1, 1, sitetest.Everything)
		f.Settle()
		local := must(workqueue.Open[int](nyc.Node(0), "q", workqueue.Config{MaxReady: 10}))(t)
		must(local.Submit(t.Context(), 0))(t)
		q := must(workqueue.Open[int](fra.Sites(0).At("nyc"), "q", workqueue.Config{}))(t)
		nyc.Pause(0, 2*time.Second)

		const rate = 1000
		var late atomic.Int64
		var wg sync.WaitGroup
		for i := range 7 * rate {
			if i%10 == 0 {
				<-time.After(10 * time.Second / rate)
			}
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := q.Submit(ctx, i); i >= 6*rate && !errors.Is(err, workqueue.ErrFull) {
					late.Add(1)
				}
			})
		}
		wg.Wait()
		require.Zero(t, late.Load())
	})
}
