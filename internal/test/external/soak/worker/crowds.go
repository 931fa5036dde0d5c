//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

const crowdCounter = "counter/crowds"

// startCrowds makes many calls at once, as a busy web service does, on the session of the other workloads.
func startCrowds(ctx context.Context, w *worker, home cluster) {
	w.write(ctx, 2*time.Second, func(ctx context.Context) {
		additions := 100
		if w.site == event.Home && rand.N(15) == 0 {
			// This is more than a session may have unacknowledged answers, and far below the limit of calls in flight.
			additions = 5000
		}
		crowd(ctx, home, additions)
	})

	w.finals = append(w.finals, func(ctx context.Context) error {
		sum, err := home.Counter(crowdCounter).Get(ctx)
		finish(event.Event{Kind: event.FinalCrowd, N: sum}, err)
		return err
	})
}

// crowd makes concurrent calls, abandons some of them, and never calls Retry. It records them as one
// event, which succeeds if all calls do that are not abandoned.
func crowd(ctx context.Context, home cluster, additions int) {
	share := []float64{0.001, 0.05, 0.5}[rand.N(3)]
	results := make([]error, additions+additions/10) // the rest takes locks
	stayed := make([]bool, len(results))
	e := begin(event.Event{Kind: event.Crowd, N: int64(additions)})

	var wg sync.WaitGroup
	for _, i := range rand.Perm(len(results)) {
		stayed[i] = rand.Float64() >= share
		wg.Go(func() {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if !stayed[i] {
				time.AfterFunc(rand.N(50*time.Millisecond), cancel)
			}

			if i < additions {
				_, results[i] = home.Counter(crowdCounter).Add(ctx, 1)
				return
			}
			// The final check of the locks finds one that stays held.
			mutex := home.Mutex(fmt.Sprint("lock/crowd/", rand.N(200)))
			results[i] = mutex.Do(ctx, func(context.Context, *lock.Hold) error { return nil })
		})
	}
	wg.Wait()

	recordCrowd(e, results, stayed)
}

// recordCrowd completes the announcement e. The first e.N results are those of additions.
func recordCrowd(e event.Event, results []error, stayed []bool) {
	for _, err := range results[:e.N] {
		if err == nil {
			e.Sum++
		} else if resultOf(err) != event.Unknown {
			e.N--
		}
	}

	var failure error
	for i, err := range results {
		if err != nil && stayed[i] {
			failure = err
		}
	}
	finish(e, failure)

	refusals := slices.DeleteFunc(results, func(err error) bool { return !errors.Is(err, consensus.ErrOverloaded) })
	if len(refusals) > 0 {
		finish(event.Event{Kind: event.Overloaded, N: int64(len(refusals))}, refusals[0])
	}
}
