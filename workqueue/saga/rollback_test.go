package saga_test

import (
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARollbackBlocksOnlyRunsThatStillNeedTheRemovedStep(t *testing.T) {
	// The rollback removes n, which has no Undo, or x, which has one. w waits for a signal.
	for name, c := range map[string]struct{ steps, failing, then, state, lacks string }{
		"forward":             {steps: "anwb", then: "signal", state: "anwb"},
		"failing later":       {steps: "anwf", then: "signal", state: "anw-f-w-a"},
		"aborted":             {steps: "anw", then: "abort", state: "an-w-a"},
		"aborted at the step": {steps: "anw", failing: "n", then: "abort", state: "a-a"},
		"redriven forward":    {steps: "anF", failing: "F", then: "redrive", state: "anF"},
		"redriven backward":   {steps: "anf", failing: "-f", then: "redrive", state: "an-f-a"},
		"skipped back to it":  {steps: "anf", failing: "-f", then: "skip", state: "an-a"},
		"forced back":         {steps: "anFw", then: "force", state: "anF-w-F-a"},
		"not reached":         {steps: "awn", then: "signal", lacks: "n"},
		"due":                 {steps: "anw", failing: "n", then: "signal", lacks: "n"},
		"forward with Undo":   {steps: "axw", then: "signal", lacks: "x"},
		"aborted with Undo":   {steps: "axw", then: "abort", lacks: "x"},
		"redriven with Undo":  {steps: "axf", failing: "-f", then: "redrive", lacks: "x"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node.Node) {
				ctx := t.Context()
				sc := script{hooks: map[string]hook{"f": returns(saga.Fail(errDown)), c.failing: returns(errDown)}}
				deploy := func(letters string) *saga.Saga[string] {
					steps := sc.steps(letters)
					if i := strings.Index(letters, "w"); i >= 0 {
						steps[i].Signal = saga.SignalRequired
					}
					if i := strings.Index(letters, "n"); i >= 0 {
						steps[i].Attempts = 100
					}
					return open(t, n, steps...)
				}

				newer := deploy(c.steps)
				stop := handle(t, newer, 1)
				require.NoError(t, newer.Start(ctx, "o1", ""))
				time.Sleep(2 * time.Second)
				stop()

				sc.on(c.failing, nil)
				older := deploy(strings.NewReplacer("n", "", "x", "").Replace(c.steps))
				handle(t, older, 1)
				switch c.then {
				case "signal":
					require.NoError(t, older.Signal(ctx, "o1", "w", ""))
				case "abort":
					require.NoError(t, older.Abort(ctx, "o1", ""))
				case "redrive":
					require.NoError(t, older.Redrive(ctx, "o1"))
				case "skip":
					require.NoError(t, saga.Inspect(n).SkipUndo(ctx, "orders", "o1", "f"))
				case "force":
					require.NoError(t, saga.Inspect(n).ForceUndo(ctx, "orders", "o1", ""))
				}
				time.Sleep(10 * time.Second)

				run, err := older.Get(ctx, "o1")
				require.NoError(t, err)
				if c.lacks != "" {
					require.Contains(t, run.Err, `waiting for a worker that has step "`+c.lacks+`"`)
					return
				}
				require.Empty(t, unfinished(t, older))
				require.Equal(t, c.state, run.State)
			})
		})
	}
}

// One deploy gives the lines of an order a coupon.
type (
	couponLine struct {
		Item, Coupon string
		Reserved     bool
	}
	plainLine struct {
		Item     string
		Reserved bool
	}
	orderOf[Line any] struct {
		Lines []Line
		Paid  bool
	}
)

func TestAnOlderWorkerKeepsTheFieldsThatItLacks(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		newer := open(t, n, saga.Step[orderOf[couponLine]]{Name: "a", Do: nothing[orderOf[couponLine]]})
		serve(t, n, saga.Step[orderOf[plainLine]]{Name: "a", Do: func(_ context.Context, _ saga.Call, o *orderOf[plainLine]) error {
			o.Lines, o.Paid = o.Lines[1:], true
			return nil
		}})

		run := execute(t, newer, "o1", orderOf[couponLine]{Lines: []couponLine{{Item: "mug", Coupon: "A"}, {Item: "cup", Coupon: "B"}}})
		require.Equal(t, orderOf[couponLine]{[]couponLine{{Item: "cup", Coupon: "B"}}, true}, run.State)
	})
}

func TestAStepThatWouldLoseAFieldOfAnElementIsLeftToAWorkerThatHasIt(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var calls atomic.Int32
		older := open(t, n, saga.Step[orderOf[plainLine]]{Name: "a", Do: func(_ context.Context, _ saga.Call, o *orderOf[plainLine]) error {
			calls.Add(1)
			o.Lines[0].Reserved = true
			return nil
		}})
		newer := open(t, n, saga.Step[orderOf[couponLine]]{Name: "a", Do: func(_ context.Context, _ saga.Call, o *orderOf[couponLine]) error {
			o.Lines[0].Reserved = true
			return nil
		}})

		require.NoError(t, newer.Start(t.Context(), "o1", orderOf[couponLine]{Lines: []couponLine{{Item: "mug", Coupon: "SPRING"}}}))
		require.NoError(t, newer.Start(t.Context(), "unset", orderOf[couponLine]{Lines: []couponLine{{Item: "mug"}}}))
		handleFor(t, older, time.Minute)
		run, err := newer.Get(t.Context(), "o1")
		require.NoError(t, err)
		require.Contains(t, run.Err, `waiting for a worker whose state has the field "Lines.Coupon"`)
		require.Len(t, unfinished(t, newer), 1)
		require.EqualValues(t, 2, calls.Load(), "one for each run")

		handleFor(t, newer, 10*time.Second)
		run, err = newer.Get(t.Context(), "o1")
		require.NoError(t, err)
		require.Equal(t, saga.Done, run.Status)
		require.Equal(t, []couponLine{{"mug", "SPRING", true}}, run.State.Lines)
	})
}

func TestAStepThatWouldLoseAFieldIsNeitherUndoneNorKeptFromBeingUndone(t *testing.T) {
	for attempts, want := range map[int]saga.Status{1: saga.Stuck, 3: saga.Undone} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			reserve := func(_ context.Context, _ saga.Call, o *orderOf[plainLine]) error {
				o.Lines[0].Reserved = true
				return nil
			}
			older := open(t, n, saga.Step[orderOf[plainLine]]{Name: "a", Attempts: attempts, Do: reserve, Undo: nothing[orderOf[plainLine]]})
			newer := open(t, n, saga.Step[orderOf[couponLine]]{Name: "a", Do: nothing[orderOf[couponLine]], Undo: nothing[orderOf[couponLine]]})
			require.NoError(t, newer.Start(t.Context(), "o1", orderOf[couponLine]{Lines: []couponLine{{Coupon: "SPRING"}}}))
			handleFor(t, older, 10*time.Second)
			if want == saga.Undone {
				require.NoError(t, older.Abort(t.Context(), "o1", ""))
				handleFor(t, older, 10*time.Second)
			}

			run, err := older.Get(t.Context(), "o1")
			require.NoError(t, err)
			require.Equal(t, want, run.Status)
		})
	}
}

// One deploy adds the step "coupon", which has no Undo, and the field that it sets.
type (
	plainOrder      struct{ Price, Charged int }
	discountedOrder struct{ Price, Charged, Discount int }
)

func openBothDeploys(t *testing.T, n *node.Node) (*saga.Saga[plainOrder], *saga.Saga[discountedOrder]) {
	cfg := saga.Config{StuckAfter: time.Minute}
	older, err := saga.Open(n, "orders", cfg,
		saga.Step[plainOrder]{Name: "charge", Delay: 5 * time.Second, Do: func(_ context.Context, _ saga.Call, o *plainOrder) error {
			o.Charged = o.Price
			return nil
		}})
	require.NoError(t, err)

	newer, err := saga.Open(n, "orders", cfg,
		saga.Step[discountedOrder]{Name: "coupon", Do: func(_ context.Context, _ saga.Call, o *discountedOrder) error {
			o.Discount = 30
			return nil
		}},
		saga.Step[discountedOrder]{Name: "charge", Delay: 5 * time.Second, Do: func(_ context.Context, _ saga.Call, o *discountedOrder) error {
			o.Charged = o.Price - o.Discount
			return nil
		}})
	require.NoError(t, err)
	return older, newer
}

func TestAWorkerThatLacksAStepAndItsFieldTakesTheRunOnlyAfterStuckAfter(t *testing.T) {
	for name, c := range map[string]struct{ wasStuck, rolledBack bool }{
		"rolling deploy":                 {},
		"rolling deploy after a redrive": {wasStuck: true},
		"rollback":                       {rolledBack: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node.Node) {
				ctx := t.Context()
				older, newer := openBothDeploys(t, n)
				require.NoError(t, newer.Start(ctx, "o1", discountedOrder{Price: 100}))
				if c.wasStuck {
					handleFor(t, older, 2*time.Minute)
					require.NoError(t, newer.Redrive(ctx, "o1"))
				}

				handleFor(t, newer, time.Second)
				handleFor(t, older, 45*time.Second)
				run, err := newer.Get(ctx, "o1")
				require.NoError(t, err)
				require.Contains(t, run.Err, `waiting for a worker that has step "coupon"`)

				want := discountedOrder{Price: 100, Charged: 70, Discount: 30}
				if c.rolledBack {
					want = discountedOrder{Price: 100, Charged: 100, Discount: 30}
					handleFor(t, older, 30*time.Second)
				} else {
					handleFor(t, newer, 5*time.Second)
				}

				run, err = newer.Get(ctx, "o1")
				require.NoError(t, err)
				require.Empty(t, unfinished(t, newer))
				require.Equal(t, want, run.State)
			})
		})
	}
}

func handleFor[T any](t *testing.T, s *saga.Saga[T], d time.Duration) {
	stop := handle(t, s, 1)
	time.Sleep(d)
	stop()
}

func TestAWorkerAnnouncesItsStepsWhileItHandlesTheSaga(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		announced := func() (count int) {
			time.Sleep(time.Second)
			for _, err := range c.Node(0).KV(saga.Prefix).Scan(t.Context(), "") {
				require.NoError(t, err)
				count++
			}
			return count
		}

		stop := handle(t, open(t, c.Node(1), new(script).steps("a")...), 1)
		require.Equal(t, 1, announced())
		sagas, _, err := saga.Inspect(c.Node(0)).Sagas(t.Context(), saga.Page{})
		require.NoError(t, err)
		require.Empty(t, sagas, "it has no runs")

		c.Isolate(1)
		time.Sleep(30 * time.Second)
		require.Zero(t, announced())
		c.Heal()
		time.Sleep(10 * time.Second)
		require.Equal(t, 1, announced())

		stop()
		require.Zero(t, announced())
	})
}

// salted has another encoding each time.
type salted struct{}

func (salted) MarshalBinary() ([]byte, error) { return []byte(rand.Text()), nil }
func (*salted) UnmarshalBinary([]byte) error  { return nil }

func TestAnEncodingThatVariesDoesNotDelayARollback(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		last := saga.Step[salted]{Name: "last", Delay: 5 * time.Second}
		newer := open(t, n, saga.Step[salted]{Name: "first", Do: nothing[salted]}, last)
		require.NoError(t, newer.Start(t.Context(), "o1", salted{}))
		handleFor(t, newer, time.Second)

		require.Equal(t, saga.Done, wait(t, serve(t, n, last), "o1").Status)
	})
}
