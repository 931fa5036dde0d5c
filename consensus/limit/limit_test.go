package limit_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func allow(t *testing.T, l *limit.Limiter, key string, n int) limit.Result {
	t.Helper()
	r, err := l.Allow(t.Context(), key, n)
	require.NoError(t, err)
	return r
}

// greedy takes single tokens until there is none.
func greedy(t *testing.T, l *limit.Limiter, key string) (n int) {
	t.Helper()
	for allow(t, l, key, 1).OK {
		n++
	}
	return n
}

var modes = []limit.Mode{limit.Leased, limit.Strict}

func TestOneNodeHasTheWholeBurstAndWhatComesBack(t *testing.T) {
	for _, mode := range modes {
		synctest.Test(t, func(t *testing.T) {
			l := nodetest.New(t, 1).Node(0).Limiter("api", limit.Limit{Rate: 10, Burst: 20, Mode: mode})
			require.Equal(t, 20, greedy(t, l, "ann"))
			r := allow(t, l, "ann", 1)
			require.Equal(t, limit.Result{Mode: mode, RetryAfter: r.RetryAfter, ResetAfter: r.ResetAfter}, r)
			require.LessOrEqual(t, r.RetryAfter, 100*time.Millisecond)
			time.Sleep(r.RetryAfter)
			require.True(t, allow(t, l, "ann", 1).OK, "%v: after RetryAfter there is one", mode)
			require.Equal(t, 20, greedy(t, l, "bob"), "another key")
			time.Sleep(2 * time.Second)
			require.Equal(t, 20, greedy(t, l, "ann"), "%v: it is full again", mode)
			time.Sleep(2 * time.Second)
			require.True(t, allow(t, l, "ann", 1).OK)
			require.True(t, allow(t, l, "ann", 1).OK)
			require.True(t, allow(t, l, "ann", 1).OK)
			require.True(t, allow(t, l, "ann", 17).OK, "%v: what the node has leased counts, too", mode)
			require.False(t, allow(t, l, "ann", 1).OK)
		})
	}
}

func TestMostLeasedCallsAskNobody(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 3).Node(0)
		l := n.Limiter("api", limit.Limit{Rate: 1000})
		require.True(t, allow(t, l, "k", 1).OK)
		before, err := n.Status(t.Context())
		require.NoError(t, err)
		const calls = 5000
		for range calls {
			require.True(t, allow(t, l, "k", 1).OK)
			time.Sleep(2 * time.Millisecond)
		}
		after, err := n.Status(t.Context())
		require.NoError(t, err)
		require.Less(t, after.Applied-before.Applied, uint64(calls/20), "in 10 s, in which sessions are renewed, too")
	})
}

// Nodes that are cut off, crash and come back, and leaders that change, cost tokens and
// never give any.
func TestNoTroubleGivesMoreThanTheBudget(t *testing.T) {
	testsize.Large(t)
	for _, mode := range modes {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 5)
			c.Network().SetAll(memnet.Rule{Drop: 0.02, Dup: 0.02, Delay: time.Millisecond, Jitter: 5 * time.Millisecond})
			want := limit.Limit{Rate: 20, Burst: 40, Mode: mode}
			var taken atomic.Int64
			begin := time.Now()
			for round := range 4 {
				ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
				var wg sync.WaitGroup
				for i := range 5 {
					l := c.Node(i).Limiter("api", want)
					for range 2 {
						wg.Go(func() {
							for ctx.Err() == nil {
								if r, _ := l.Allow(ctx, "k", 1); r.OK {
									taken.Add(1)
								}
								time.Sleep(50 * time.Millisecond)
							}
						})
					}
				}
				time.Sleep(time.Second)
				lead := c.Index(c.WaitLeader(t.Context()))
				switch round {
				case 0:
					c.Isolate(lead)
				case 1:
					c.Partition([]int{lead, (lead + 1) % 5}, []int{(lead + 2) % 5, (lead + 3) % 5, (lead + 4) % 5})
				case 2:
					c.Crash(lead)
				}
				wg.Wait()
				cancel()
				c.Heal()
				if round == 2 {
					c.Restart(lead)
				}
				most := 40 + 20*time.Since(begin).Seconds()
				require.LessOrEqual(t, float64(taken.Load()), most, "%v, round %d", mode, round)
			}
			require.Greater(t, float64(taken.Load()), 20*time.Since(begin).Seconds()/2, "%v: the living go on", mode)
		})
	}
}

func TestWithoutAQuorumNothingIsLetThroughButWhatWasLeased(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		l := c.Node(0).Limiter("api", limit.Limit{Rate: 100})
		for range 5 {
			require.True(t, allow(t, l, "k", 1).OK)
		}
		c.Isolate(0)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		n := 0
		var err error
		for err == nil {
			var r limit.Result
			if r, err = l.Allow(ctx, "k", 1); r.OK {
				n++
			}
		}
		require.Less(t, n, 25)
		require.True(t, errors.Is(err, consensus.ErrNoQuorum) != errors.Is(err, consensus.ErrUnknown), "%v", err)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = l.Allow(ctx, "new", 1)
		require.Error(t, err)
		w := httptest.NewRecorder()
		limit.Handler(l, func(*http.Request) string { return "other" }, http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		c.Heal()
		require.Eventually(t, func() bool { return allow(t, l, "k", 1).OK }, 10*time.Second, 100*time.Millisecond)
	})
}

// A call whose answer was lost is asked for again by the same command.
func TestAnUnknownDecisionIsMadeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		at := (lead + 1) % 3
		l := c.Node(at).Limiter("tries", limit.Limit{Rate: 3, Per: time.Hour, Mode: limit.Strict})
		require.True(t, allow(t, l, "k", 1).OK)
		c.OneWay(lead, at)
		c.OneWay((lead+2)%3, at)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_, err := l.Allow(ctx, "k", 1)
		require.ErrorIs(t, err, consensus.ErrUnknown)
		c.Heal()
		for range 2 {
			r, err := consensus.Retry[limit.Result](t.Context(), err)
			require.NoError(t, err)
			require.Equal(t, limit.Result{OK: true, Remaining: 1, Mode: limit.Strict, ResetAfter: r.ResetAfter}, r)
		}
		require.True(t, allow(t, l, "k", 1).OK)
		require.False(t, allow(t, l, "k", 1).OK)
	})
}

func TestResetAfterIsWhenTheBucketIsFull(t *testing.T) {
	testsize.LargeRaced(t)
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1).Node(0).Limiter("login", limit.Limit{Rate: 3, Per: time.Hour})
		peek := func() limit.Result {
			r, err := l.Peek(t.Context(), "k", 0)
			require.NoError(t, err)
			return r
		}
		require.Zero(t, peek().ResetAfter)
		require.Equal(t, 20*time.Minute, allow(t, l, "k", 1).ResetAfter)
		time.Sleep(time.Minute)
		require.InDelta(t, 39, allow(t, l, "k", 1).ResetAfter.Minutes(), 0.01, "a part of a token counts")
		refused := allow(t, l, "k", 2)
		require.False(t, refused.OK)
		require.InDelta(t, 39, refused.ResetAfter.Minutes(), 0.01)
		time.Sleep(peek().ResetAfter - time.Second)
		require.Equal(t, 2, peek().Remaining)
		time.Sleep(time.Second)
		require.Equal(t, limit.Result{OK: true, Remaining: 3, Mode: limit.Strict}, peek())
	})
}

func TestResetAfterCountsOnlyTheLeasedTokensThatWereTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1).Node(0).Limiter("api", limit.Limit{Rate: 10, Burst: 100})
		start := time.Now()
		for taken := 1; taken <= 102; taken++ { // the last two are refused, the second one without asking
			r := allow(t, l, "k", 1)
			require.InDelta(t, float64(min(taken, 100))/10-time.Since(start).Seconds(), r.ResetAfter.Seconds(), 0.05, "call %d", taken)
		}
	})
}

func TestANamedCallTakesItsTokensOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for i := range 3 {
			l := c.Node(i).Limiter("mails", limit.Limit{Rate: 10, Per: time.Hour})
			r, err := l.Allow(t.Context(), "k", 4, limit.OnceKey("mail 17"))
			require.NoError(t, err)
			require.Equal(t, limit.Result{OK: true, Remaining: 6, Mode: limit.Strict, ResetAfter: 24 * time.Minute}, r)
			_, err = l.Allow(t.Context(), "k", 5, limit.OnceKey("mail 17"))
			require.ErrorIs(t, err, consensus.ErrKeyTaken)
		}
	})
}

func TestTheFirstUseDecidesAndSetChanges(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		first := c.Node(0).Limiter("api", limit.Limit{Rate: 60, Per: time.Minute, Burst: 10})
		same := c.Node(1).Limiter("api", limit.Limit{Rate: 1, Burst: 10})
		other := c.Node(2).Limiter("api", limit.Limit{Rate: 5, Per: time.Second, Burst: 8})
		require.True(t, allow(t, first, "k", 1).OK)
		require.True(t, allow(t, same, "k", 1).OK, "60 a minute are 1 a second")
		_, err := other.Allow(t.Context(), "k", 1)
		m, ok := errors.AsType[*limit.MismatchError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, limit.Limit{Rate: 1, Per: time.Second, Burst: 10}, m.Have)
		require.ErrorContains(t, err, `its limit is 1 every 1s, burst 10, not 5 every 1s, burst 8: to change it, call Limiter.Set`)

		require.NoError(t, first.Set(t.Context(), limit.Limit{Rate: 5, Burst: 8}))
		time.Sleep(6 * time.Second)
		for _, l := range []*limit.Limiter{first, same, other} {
			require.Equal(t, 8, greedy(t, l, "k"))
			time.Sleep(6 * time.Second)
		}
		_, err = first.Allow(t.Context(), "k", 9)
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, "9 tokens were requested, but Burst is 8")
	})
}

func TestWaitersComeInTurnAndNotTooEarly(t *testing.T) {
	for _, mode := range modes {
		synctest.Test(t, func(t *testing.T) {
			l := nodetest.New(t, 1).Node(0).Limiter("api", limit.Limit{Rate: 10, Mode: mode})
			require.True(t, allow(t, l, "k", 10).OK)
			begin := time.Now()
			var wg sync.WaitGroup
			var turn atomic.Int64
			for i := range 20 {
				wg.Go(func() {
					if err := l.Wait(t.Context(), "k", 1); err != nil || turn.Add(1) != int64(i+1) {
						t.Errorf("waiter %d: %v", i, err)
					}
				})
				synctest.Wait()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := l.Wait(ctx, "k", 1)
			require.ErrorIs(t, err, limit.ErrLimited)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			wg.Wait()
			require.InDelta(t, 2.0, time.Since(begin).Seconds(), 0.3, "%v", mode)

			at := time.Now()
			ctx, cancel = context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			err = l.Wait(ctx, "k", 10)
			require.ErrorIs(t, err, limit.ErrLimited, "there is no point in waiting")
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Less(t, time.Since(at), 100*time.Millisecond)
		})
	}
}

func TestARaisedLimitEndsALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1).Node(0).Limiter("mails", limit.Limit{Rate: 1, Per: 24 * time.Hour})
		require.True(t, allow(t, l, "", 1).OK)
		done := make(chan error, 1)
		go func() { done <- l.Wait(t.Context(), "", 1) }()
		time.Sleep(time.Minute)
		require.Empty(t, done)
		require.NoError(t, l.Set(t.Context(), limit.Limit{Rate: 100}))
		time.Sleep(3 * time.Second)
		require.Len(t, done, 1)
		require.NoError(t, <-done)
	})
}

func TestTheHandlerAnswersInPlaceOfTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		key := func(r *http.Request) string { return r.Header.Get("Account") }
		ok := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
		ask := func(h http.Handler, account string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)
			r.Header.Set("Account", account)
			h.ServeHTTP(w, r)
			return w
		}
		h := limit.Handler(n.Limiter("web", limit.Limit{Rate: 2, Per: 5 * time.Second}), key, ok)
		require.Equal(t, http.StatusNoContent, ask(h, "ann").Code)
		require.Equal(t, http.StatusNoContent, ask(h, "ann").Code)
		refused := ask(h, "ann")
		require.Equal(t, http.StatusTooManyRequests, refused.Code)
		require.Equal(t, "3", refused.Header().Get("Retry-After"), "2.5 s, in whole seconds")
		require.Equal(t, http.StatusNoContent, ask(h, "bob").Code)
		require.Equal(t, http.StatusBadRequest, ask(h, "a\nb").Code)
		next := limit.Limit{Rate: 3, Per: 5 * time.Second, OnMismatch: limit.Refuse}
		deployed := n.Limiter("web", next)
		wrong := ask(limit.Handler(deployed, key, ok), "cat")
		require.Equal(t, http.StatusInternalServerError, wrong.Code)
		require.Contains(t, wrong.Body.String(), "Limiter.Set")
		require.NoError(t, deployed.Set(t.Context(), next))
		require.Equal(t, http.StatusNoContent, ask(limit.Handler(deployed, key, ok), "cat").Code)
		require.Equal(t, http.StatusNoContent, ask(h, "cat").Code, "the version before goes on")
		require.Equal(t, http.StatusInternalServerError, ask(limit.Handler(nil, key, ok), "ann").Code)
		require.Equal(t, http.StatusInternalServerError, ask(limit.Handler(n.Limiter("web", limit.Limit{}), key, ok), "ann").Code)
	})
}

func TestWhatIsNoLimitIsRefusedBeforeAnythingIsSent(t *testing.T) {
	testsize.LargeRaced(t)
	n := nodetest.Single(t)
	for _, l := range []limit.Limit{
		{}, {Rate: -1}, {Rate: math.NaN()}, {Rate: math.Inf(1)}, {Rate: 1, Per: -1}, {Rate: 1, Burst: -1},
		{Rate: 1, Burst: 2_000_000_000}, {Rate: 1, Mode: 2}, {Rate: 1, Per: 1000 * time.Hour, Burst: 1_000_000_000},
	} {
		_, err := n.Limiter("x", l).Allow(t.Context(), "k", 1)
		require.ErrorIs(t, err, consensus.ErrInvalid, "%v", l)
		require.ErrorIs(t, n.Limiter("x", limit.Limit{Rate: 1}).Set(t.Context(), l), consensus.ErrInvalid, "%v", l)
	}
	good := limit.Limit{Rate: 10}
	for i, try := range []func() error{
		func() error { _, err := n.Limiter("", good).Allow(t.Context(), "k", 1); return err },
		func() error { return n.Limiter("a\nb", good).Set(t.Context(), good) },
		func() error { _, err := n.Limiter("x", good).Allow(t.Context(), "a\nb", 1); return err },
		func() error { _, err := n.Limiter("x", good).Allow(t.Context(), "k", 0); return err },
		func() error { _, err := n.Limiter("x", good).Allow(t.Context(), "k", 11); return err },
		func() error { _, err := n.Limiter("x", good).Allow(t.Context(), "k", 1, nil); return err },
		func() error { _, err := n.Limiter("x", good).Allow(t.Context(), "k", 1, limit.OnceKey("")); return err },
	} {
		require.ErrorIs(t, try(), consensus.ErrInvalid, "%d", i)
	}
	for _, l := range []limit.Limit{
		{Rate: 0.001}, {Rate: 99_999, Per: 24 * time.Hour}, {Rate: 1e9, Burst: 1_000_000_000}, {Rate: 1.0 / 3}, {Rate: 700_000, Per: 100 * time.Microsecond},
	} {
		require.True(t, allow(t, n.Limiter(fmt.Sprint(l), l), "k", 1).OK, "%v", l)
	}
}

func TestAKeyThatCannotBeIsSaidToBeSoAlsoWithoutAQuorum(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.WaitLeader(t.Context())
		c.Crash(1, 2)
		for _, mode := range []limit.Mode{limit.Leased, limit.Strict} {
			_, err := c.Node(0).Limiter("x", limit.Limit{Rate: 10, Mode: mode}).Allow(t.Context(), "a\nb", 1)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

// The session under which a call was begun has ended before anybody heard of the call.
func TestACallOutlivesTheSessionOfItsNode(t *testing.T) {
	testsize.Large(t)
	for _, mode := range modes {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			at := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
			l := c.Node(at).Limiter("api", limit.Limit{Rate: 10, Mode: mode})
			require.True(t, allow(t, l, "k", 1).OK)
			c.Isolate(at)
			time.Sleep(5 * time.Second) // the node knows no leader, and its lease is not over
			done := make(chan error, 1)
			go func() { _, err := l.Allow(t.Context(), "k", 1); done <- err }()
			time.Sleep(time.Minute)
			require.Empty(t, done)
			c.Heal()
			require.NoError(t, <-done)
		})
	}
}

// A limit is changed by hand, again and again, while programs with one of before are deployed.
func TestFormerLimitsAreNoMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		var all []*limit.Limiter
		for rate := 10.0; rate <= 50; rate += 10 {
			all = append(all, n.Limiter("api", limit.Limit{Rate: rate}))
			if len(all) == 1 {
				allow(t, all[0], "ann", 1)
			}
			require.NoError(t, all[0].Set(t.Context(), limit.Limit{Rate: rate}))
		}
		for i, l := range all {
			require.Equal(t, 50, greedy(t, l, fmt.Sprint("bob", i)), "all go by the present one")
		}
		_, err := n.Limiter("api", limit.Limit{Rate: 7}).Allow(t.Context(), "ann", 1)
		require.ErrorAs(t, err, new(*limit.MismatchError))
	})
}

func TestMoreThanABurstIsAFaultAlsoWhenThereIsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Single(t).Limiter("api", limit.Limit{Rate: 1, Per: time.Hour, Burst: 10})
		greedy(t, l, "ann")
		_, err := l.Allow(t.Context(), "ann", 11)
		require.ErrorIs(t, err, consensus.ErrInvalid)
	})
}
