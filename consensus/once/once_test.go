package once_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestOfManyCallersOnAllNodesOneRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var runs, fresh atomic.Int64
		var wg sync.WaitGroup
		for i := range 30 {
			wg.Go(func() {
				v, replayed, err := once.Do(t.Context(), c.Node(i%3), "k", func(context.Context, lock.Token) (int, error) {
					runs.Add(1)
					return i, nil
				})
				if err != nil || replayed == (v == i) {
					t.Errorf("caller %d: %d %v %v", i, v, replayed, err)
				}
				if !replayed {
					fresh.Add(1)
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, 1, runs.Load())
		require.EqualValues(t, 1, fresh.Load())
	})
}

func TestAllWhoWaitHearOfTheResultTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.WaitLeader(t.Context())
		c.SetLinks(memnet.Rule{Delay: 20 * time.Millisecond})
		var wg sync.WaitGroup
		began := time.Now()
		for i := range 100 {
			wg.Go(func() {
				v, _, err := once.Do(t.Context(), c.Node(i%3), "k", func(context.Context, lock.Token) (string, error) {
					time.Sleep(time.Second)
					return "slow", nil
				})
				if err != nil || v != "slow" {
					t.Error(v, err)
				}
			})
		}
		wg.Wait()
		require.Less(t, time.Since(began), 3*time.Second, "one after the other they need 16 s")
	})
}

// RI-05: the runner dies, or is only taken for dead and comes back with its result.
func TestRI05_ADeadRunnerBlocksTheKeyNoLongerThanItsLeaseAndItsLateResultIsRefused(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, pauses := range []bool{false, true} {
		t.Run(fmt.Sprint("pauses=", pauses), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 4)
				lead := c.Index(c.WaitLeader(t.Context())) // it lives on, so that there is no time without one
				dead, next := (lead+1)%4, (lead+2)%4
				began, ended := make(chan lock.Token, 1), make(chan error, 1)
				go func() {
					_, _, err := once.Do(context.Background(), c.Node(dead), "k", func(ctx context.Context, t lock.Token) (string, error) {
						began <- t
						<-ctx.Done()
						return "late", nil // all the same
					})
					ended <- err
				}()
				first := <-began
				if pauses {
					c.Pause(dead, 30*time.Second)
				} else {
					c.Crash(dead)
				}
				at := time.Now()
				v, replayed, err := once.Do(t.Context(), c.Node(next), "k", func(_ context.Context, now lock.Token) (string, error) {
					require.Greater(t, now, first)
					return "second", nil
				})
				require.NoError(t, err)
				require.Equal(t, "second false", fmt.Sprint(v, " ", replayed))
				require.Less(t, time.Since(at), 12*time.Second, "the lease is 10 s")
				require.Error(t, <-ended, "the late result is refused")
				time.Sleep(time.Minute)
				v, replayed, err = once.Do(t.Context(), c.Node(lead), "k", never[string](t))
				require.NoError(t, err)
				require.Equal(t, "second true", fmt.Sprint(v, " ", replayed))
			})
		})
	}
}

// A runner that was overtaken and does not know it yet must not write over the result of the next.
func TestAnOvertakenRunnerChangesNoResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		began, end, ended := make(chan bool), make(chan bool), make(chan error, 1)
		first, second := c.Node(0), c.Node(1)
		go func() {
			_, _, err := once.Do(t.Context(), first, "k", func(context.Context, lock.Token) (string, error) {
				began <- true
				<-end
				return "late", nil
			})
			ended <- err
		}()
		<-began
		c.Isolate(0) // or it would be told
		require.NoError(t, second.Mutex(once.Prefix+"k").RevokeUnsafe(t.Context(), "its node is thought to be gone"))
		_, _, err := once.Do(t.Context(), second, "k", func(context.Context, lock.Token) (string, error) { return "second", nil })
		require.NoError(t, err)
		close(end)
		c.Heal()
		require.Error(t, <-ended)
		v, replayed, err := once.Do(t.Context(), second, "k", never[string](t))
		require.NoError(t, err)
		require.Equal(t, "second true", fmt.Sprint(v, " ", replayed))
	})
}

func never[T any](t *testing.T) func(context.Context, lock.Token) (v T, err error) {
	return func(context.Context, lock.Token) (v T, err error) {
		t.Error("it must not run")
		return v, nil
	}
}

func TestWhatIsKeptAndWhatIsNot(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		busy, refused := errors.New("the bank is busy"), errors.New("card refused")
		final := once.CacheErrors(func(err error) bool { return errors.Is(err, refused) })
		for _, e := range []error{busy, refused} {
			_, replayed, err := once.Do(t.Context(), n, "pay", func(context.Context, lock.Token) (int, error) { return 0, e }, final)
			require.ErrorIs(t, err, e)
			require.False(t, replayed, "an error that may pass is not kept")
		}
		_, replayed, err := once.Do(t.Context(), n, "pay", never[int](t), final)
		require.Equal(t, &once.ResultError{Text: "card refused"}, err)
		require.True(t, replayed)

		_, _, err = once.Do(t.Context(), n, "in", func(context.Context, lock.Token) (int, error) { return 7, nil }, once.Input([]byte("a")), once.Retain(time.Hour))
		require.NoError(t, err)
		_, _, err = once.Do(t.Context(), n, "in", never[int](t), once.Input([]byte("b")))
		require.ErrorIs(t, err, once.ErrKeyReused)
		time.Sleep(time.Hour + time.Minute)
		v, replayed, err := once.Do(t.Context(), n, "in", func(context.Context, lock.Token) (int, error) { return 8, nil }, once.Input([]byte("b")))
		require.NoError(t, err)
		require.Equal(t, "8 false", fmt.Sprint(v, " ", replayed), "it was forgotten")

		_, _, err = once.Do(t.Context(), n, "busy", func(ctx context.Context, _ lock.Token) (int, error) {
			_, _, err := once.Do(context.Background(), n, "busy", never[int](t), once.NoWait())
			require.ErrorIs(t, err, once.ErrInProgress)
			return 0, lock.ErrLocked // its own error is not ours
		})
		require.ErrorIs(t, err, lock.ErrLocked)
		require.NotErrorIs(t, err, once.ErrInProgress)
	})
}

func TestWhatCannotWorkIsSaidBeforeAnythingRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.WaitLeader(t.Context())
		c.Crash(1, 2)
		n := c.Node(0) // which can send nothing
		for name, err := range map[string]error{
			"no key":      second(once.Do(t.Context(), n, "", never[int](t))),
			"long key":    second(once.Do(t.Context(), n, strings.Repeat("k", 241), never[int](t))),
			"no text":     second(once.Do(t.Context(), n, "a\nb", never[int](t))),
			"no function": second(once.Do[int](t.Context(), n, "k", nil)),
			"no client":   second(once.Do(t.Context(), nil, "k", never[int](t))),
			"channel":     second(once.Do(t.Context(), n, "k", never[chan int](t))),
			"nil option":  second(once.Do(t.Context(), n, "k", never[int](t), nil)),
			"retain":      second(once.Do(t.Context(), n, "k", never[int](t), once.Retain(-1))),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, name)
		}
	})
}

func second[T any](_ T, _ bool, err error) error { return err }

func TestARequestThatComesAgainIsAnsweredAsBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		served, release := 0, make(chan struct{})
		h := once.Handler(n, func(r *http.Request) string { return r.Header.Get("Account") }, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			served++
			switch r.URL.Path {
			case "/fails":
				w.WriteHeader(http.StatusBadGateway)
			case "/often":
				w.WriteHeader(http.StatusTooManyRequests)
			case "/slow":
				<-release
			}
			w.Header().Set("Location", fmt.Sprint("/payments/", served))
			fmt.Fprintf(w, "payment %d", served)
		}))
		ask := func(path, key, account, body string) *httptest.ResponseRecorder {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(body))
			r.Header.Set("Account", account)
			if key != "" {
				r.Header.Set(once.KeyHeader, key)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			return w
		}
		for range 2 {
			w := ask("/pay", "1", "ann", "10 EUR")
			require.Equal(t, "200 /payments/1 payment 1", fmt.Sprint(w.Code, " ", w.Header().Get("Location"), " ", w.Body))
		}
		require.Equal(t, http.StatusUnprocessableEntity, ask("/pay", "1", "ann", "20 EUR").Code)
		require.Contains(t, ask("/pay", "1", "bob", "10 EUR").Body.String(), "payment 2", "what another account sends is another request")
		require.Contains(t, ask("/pay", "", "ann", "10 EUR").Body.String(), "payment 3", "without a key each is one")
		require.Equal(t, http.StatusRequestEntityTooLarge, ask("/pay", "2", "ann", strings.Repeat("x", 1<<20+1)).Code)
		require.Equal(t, 3, served)
		require.Equal(t, http.StatusBadGateway, ask("/fails", "3", "ann", "").Code)
		require.Equal(t, http.StatusBadGateway, ask("/fails", "3", "ann", "").Code)
		require.Equal(t, 5, served, "a fault of the server may pass")
		require.Equal(t, http.StatusTooManyRequests, ask("/often", "5", "ann", "").Code)
		require.Equal(t, http.StatusTooManyRequests, ask("/often", "5", "ann", "").Code)
		require.Equal(t, 7, served, "and so may a limit")

		slow := make(chan int)
		go func() { slow <- ask("/slow", "4", "ann", "").Code }()
		synctest.Wait()
		require.Equal(t, http.StatusConflict, ask("/slow", "4", "ann", "").Code)
		close(release)
		require.Equal(t, http.StatusOK, <-slow)
	})
}

func TestAnErrorWithoutATextIsKeptAsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for i := range 2 {
			_, replayed, err := once.Do(t.Context(), n, "k", func(context.Context, lock.Token) (int, error) {
				return 0, errors.New("")
			}, once.CacheErrors(func(error) bool { return true }))
			require.Error(t, err)
			require.Equal(t, i == 1, replayed)
		}
	})
}

// cutter is a client whose node is cut off before it stands in line.
type cutter struct {
	once.Client
	cut func()
}

func (c cutter) Mutex(name string) *lock.Mutex {
	c.cut()
	return c.Client.Mutex(name)
}

func TestWhoseNodeIsClosedWhileItStandsInLineHearsThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		_, err := c.Node(lead).Mutex("m").Lock(t.Context()) // it has a session from now on
		require.NoError(t, err)
		_, _, err = once.Do(t.Context(), cutter{c.Node(lead), func() {
			c.Isolate(lead)
			time.AfterFunc(100*time.Millisecond, func() { c.Crash(lead) })
		}}, "k", func(context.Context, lock.Token) (int, error) { return 0, nil })
		require.ErrorIs(t, err, consensus.ErrClosed)
		require.NotContains(t, err.Error(), "%!")
	})
}

// Whoever takes "nothing has run" at its word pays once more.
func TestWhatHasRunIsNotSaidToHaveDoneNothing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		at := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		v, replayed, err := once.Do(t.Context(), c.Node(at), "k", func(context.Context, lock.Token) (string, error) {
			c.Isolate(at)
			time.Sleep(5 * time.Second) // it knows of no leader any more
			return "paid", nil
		})
		require.Equal(t, "paid", v)
		require.False(t, replayed)
		require.ErrorIs(t, err, lock.ErrLost)
		require.NotErrorIs(t, err, consensus.ErrNoQuorum)
	})
}

// Leave waits for what runs, and an ordinary restart must not be a reason to pay twice.
func TestWhatRunsWhileItsNodeLeavesIsKept(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		left := make(chan error, 1)
		pay := func(d time.Duration) func(context.Context, lock.Token) (int, error) {
			return func(context.Context, lock.Token) (int, error) {
				time.Sleep(d)
				return int(d), nil
			}
		}
		time.AfterFunc(time.Second, func() { left <- c.Node(0).Leave(context.Background()) })
		v, replayed, err := once.Do(t.Context(), c.Node(0), "k", pay(30*time.Second))
		require.NoError(t, err)
		require.False(t, replayed)
		again, replayed, err := once.Do(t.Context(), c.Node(1), "k", pay(time.Second))
		require.NoError(t, err)
		require.True(t, replayed)
		require.Equal(t, v, again)
		require.NoError(t, <-left)
	})
}

// That a refusal was written down, or its lock given back, is not that the card was charged.
func TestARetryTellsWhatTheFunctionHasReturned(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, refused := range []error{nil, errors.New("card refused")} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			lead := c.Index(c.WaitLeader(t.Context()))
			at := (lead + 1) % 3
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // the release may wait for a quorum
			defer cancel()
			_, _, err := once.Do(ctx, c.Node(at), "k", func(context.Context, lock.Token) (string, error) {
				c.OneWay(lead, at)
				c.OneWay((lead+2)%3, at)
				return "receipt", refused
			}, once.CacheErrors(func(error) bool { return true }))
			require.ErrorIs(t, err, consensus.ErrUnknown)
			c.Heal()
			v, err := consensus.Retry[string](t.Context(), err)
			require.Equal(t, "receipt", v)
			require.NotErrorIs(t, err, consensus.ErrInvalid)
			if refused != nil {
				require.ErrorIs(t, err, refused)
			}
		})
	}
}
