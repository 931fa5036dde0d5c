package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestALostWorkerIsAFailureAndADeployIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q, in := open(t, c.Node(0), "app/mail", workqueue.Config{}), New(c.Node(0))
		failing := func() Tally {
			tally, err := in.Tally(t.Context(), "app/mail", Search{States: FailingStates, Failing: true})
			require.NoError(t, err)
			return tally
		}
		_, err := q.Submit(t.Context(), mail{})
		require.NoError(t, err)

		deploy, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wait := func(ctx context.Context, _ *workqueue.Task[mail]) error {
			<-ctx.Done()
			return ctx.Err()
		}
		require.NoError(t, q.Handle(deploy, wait, workqueue.Workers{Drain: time.Second}))
		require.Zero(t, failing().Tasks)

		_, err = open(t, c.Node(2), "app/mail", workqueue.Config{}).Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		c.Crash(2)
		time.Sleep(time.Minute)
		require.Equal(t, []ErrorCount{{Err: "its worker was lost", Tasks: 1, unsearchable: true}}, failing().Errors)
	})
}

func TestATallyFindsAFrequentErrorThatIsRareInEachPart(t *testing.T) {
	var tally Tally
	for part := range 3 {
		next := Tally{Errors: []ErrorCount{{Err: "timeout", Tasks: 1}}}
		for i := range maxErrors {
			next.Errors = append(next.Errors, ErrorCount{Err: fmt.Sprint("order ", part, i), Tasks: 1})
		}
		tally.Add(next)
	}

	require.Equal(t, ErrorCount{Err: "timeout", Tasks: 3, Search: "timeout"}, tally.Errors[0])
	require.Equal(t, 2*maxErrors+1, tally.Other)
}

func TestASearchEndsAlthoughTasksKeepArriving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "documents", workqueue.Config{})
		require.NoError(t, err)
		submit := func(count int) {
			_, err := q.SubmitSlice(t.Context(), slices.Repeat([]string{strings.Repeat("x", 64<<10)}, count))
			require.NoError(t, err)
		}
		submit(5)

		s, tasks := Search{Payload: "x", Limit: 1}, 0
		for more := true; more; tasks++ {
			require.Less(t, tasks, 5)
			page, err := New(n).Tasks(t.Context(), "documents", s)
			require.NoError(t, err)
			s.From, s.Until, more = page.Next, page.Until, page.Next != ""
			submit(1)
		}
		require.Equal(t, 5, tasks)
	})
}
