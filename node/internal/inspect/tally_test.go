package inspect

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func fail(t *testing.T, q *workqueue.Queue[mail], outcome error) {
	t.Helper()
	_, err := q.Submit(t.Context(), mail{})
	require.NoError(t, err)
	r, err := q.Reserve(t.Context(), time.Minute)
	require.NoError(t, err)
	require.NoError(t, r.Nack(t.Context(), outcome))
}

func TestEachCountedErrorLeadsToItsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, in := open(t, n, "app/mail", workqueue.Config{}), New(n)
		long := strings.Repeat("ü", 300) + ": refused"
		texts := []string{"charge failed\ngateway: 503", "charge failed\ncard is stolen", "tenant a: " + long, "tenant b: " + long, "\xff\x1b[2J bad"}
		for i, text := range texts {
			for range len(texts) - i {
				fail(t, q, workqueue.Dead(errors.New(text)))
			}
		}
		fail(t, q, workqueue.RetryAfter(time.Hour, errors.New("later")))
		require.NoError(t, q.Cancel(t.Context(), submitEach(t, q, workqueue.Delay(time.Hour))[0], ""))

		tally, err := in.Tally(t.Context(), "app/mail", Search{States: []string{"dead"}})
		require.NoError(t, err)
		require.Equal(t, 15, tally.Tasks)
		require.Len(t, tally.Errors, len(texts))
		for i, e := range tally.Errors {
			require.Equal(t, len(texts)-i, e.Tasks)
			require.Len(t, found(t, in, Search{Err: e.Search}), e.Tasks, e.Search)
		}

		d, err := in.Queue(t.Context(), "app/mail")
		require.NoError(t, err)
		require.Equal(t, [3]int{17, 17, 16}, [3]int{tally.Examined, d.Total(), d.FailedAttempts})
	})
}

func TestATallyKeepsOnlyTheMostFrequentErrors(t *testing.T) {
	var tally Tally
	for part := range 3 {
		next := Tally{Tasks: 902, Errors: []ErrorCount{{Err: "timeout", Tasks: 2}}}
		for i := range 900 {
			next.Errors = append(next.Errors, ErrorCount{Err: fmt.Sprint("order ", part, i), Tasks: 1})
		}
		tally.Add(next)
	}

	require.Len(t, tally.Errors, maxErrors)
	require.Equal(t, ErrorCount{Err: "timeout", Tasks: 6, Search: "timeout"}, tally.Errors[0])
	require.Equal(t, tally.Tasks, 6+maxErrors-1+tally.Other)
}
