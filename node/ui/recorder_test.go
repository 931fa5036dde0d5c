package ui

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// A bubble does not end while a goroutine is left, so each of these tests also shows that the
// recorder ends with its node.

func TestTheRecorderRunsOnlyWhileItIsWanted(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		lazy, eager := newClient(t, n, Config{}), newClient(t, n, Config{Record: true})
		recording := func(c client) bool {
			before := time.Now().UnixMilli()
			time.Sleep(3 * sampleEvery)
			points := c.recorder.charts.clusterPoints()
			require.LessOrEqual(t, len(points), maxPoints)
			return len(points) > 0 && points[len(points)-1].Time > before
		}
		require.False(t, recording(lazy))
		lazy.get("status")
		require.True(t, recording(lazy))
		time.Sleep(idleAfter)
		require.False(t, recording(lazy))
		require.True(t, recording(eager))
		require.Equal(t, time.Now().UnixMilli(), read[statusView](lazy, "status").Since.UnixMilli())
		require.True(t, recording(lazy))

		require.NoError(t, n.Close())
		require.False(t, recording(eager))
		require.Equal(t, http.StatusServiceUnavailable, eager.get("overview").Code)
	})
}

func TestChartsShowTheRateOfTheWorkload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		c := newClient(t, n, Config{Record: true})
		q, err := workqueue.Open[int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		go func() {
			_ = q.Handle(ctx, func(context.Context, *workqueue.Task[int]) error { time.Sleep(20 * time.Millisecond); return nil }, workqueue.Workers{})
		}()
		for range 100 {
			_, err := q.Submit(ctx, 0)
			require.NoError(t, err)
			time.Sleep(100 * time.Millisecond)
		}
		points := read[overviewView](c, "overview").Points
		last := points[len(points)-1]
		require.InDelta(t, 10, *last.Tasks, 1)
		require.GreaterOrEqual(t, *last.Commits, float32(9))
		require.NotNil(t, last.Run)
		require.InDelta(t, 0.03, last.Run.P50, 0.03)
		ofQueue := read[queueView](c, "queue?name=q").Points
		require.InDelta(t, 10, *ofQueue[len(ofQueue)-1].Succeeded, 1)
	})
}

func TestElectionHistoryIsDerivedFromSamples(t *testing.T) {
	log := &newRecorder(nil, nil, false).terms
	for _, sample := range []election.Info{
		{Leader: "a", Epoch: 1},
		{Epoch: 1, Changes: 1, Lost: 1},
		{Leader: "a", Epoch: 1}, // arrives late
		{Leader: "b", Epoch: 2, Changes: 1, Lost: 1},
		{Leader: "b", Epoch: 2, Changes: 1, Lost: 1},
		{Leader: "b", Epoch: 5, Changes: 4, Lost: 1},
	} {
		sample.Name = "e"
		log.observe(sample)
	}
	var got []string
	for _, term := range log.of("e") {
		got = append(got, fmt.Sprintf("%s %d ended=%t lost=%t missed=%d", term.Leader, term.Epoch, !term.Until.IsZero(), term.Lost, term.Missed))
	}
	require.Equal(t, []string{"b 5 ended=false lost=false missed=0", "b 2 ended=true lost=false missed=2", "a 1 ended=true lost=true missed=0"}, got)
}

func TestHistoryIsBounded(t *testing.T) {
	r := newRecorder(nil, nil, false)
	for i := range 2 * maxEvents {
		r.terms.observe(election.Info{Name: fmt.Sprint(i), Leader: "a", Epoch: 1})
		r.terms.observe(election.Info{Name: "busy", Leader: "a", Epoch: lock.Token(i + 1), Changes: i})
	}
	require.Len(t, r.terms.elections.entries, maxElections)
	require.Len(t, r.terms.of("busy"), maxTerms)
	require.Len(t, r.events.events, maxEvents)
}
