package linear_test

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest/linear"
)

type counterHistory = linear.History[int64, int64]

func add(h *counterHistory, sum int64, err error) {
	_, _ = h.Record("hits", 1, func() (int64, error) { return sum, err }) // returns its arguments
}

func ExampleHistory_Check() {
	var h counterHistory
	for _, sum := range []int64{1, 2, 2} { // an update was lost
		add(&h, sum, nil)
	}
	fmt.Println(h.Check(linear.Counter()))
	// Output:
	// object "hits": not linearizable: no order of the calls explains the one that began at 5; those around it, as start .. end, input and result:
	//     1 ..    2  1: 1
	//     3 ..    4  1: 2
	//     5 ..    6  1: 2
}

func TestOnlyOverlappingCallsMayBeReordered(t *testing.T) {
	var overlapping, sequential counterHistory
	_, err := overlapping.Record("hits", 1, func() (int64, error) {
		add(&overlapping, 1, nil)
		return 2, nil
	})
	require.NoError(t, err)
	require.NoError(t, overlapping.Check(linear.Counter()))

	add(&sequential, 2, nil)
	add(&sequential, 1, nil)
	require.ErrorIs(t, sequential.Check(linear.Counter()), linear.ErrNotLinearizable)
}

func TestAFailedCallTakesEffectOnceOrNever(t *testing.T) {
	for _, c := range []struct {
		err  error
		sums []int64
		want error
	}{
		{io.EOF, []int64{1, 2}, nil},
		{io.EOF, []int64{2, 3}, nil},
		{io.EOF, []int64{1, 3}, nil},
		{io.EOF, []int64{2, 4}, linear.ErrNotLinearizable},
		{fmt.Errorf("add: %w", linear.NoEffect(io.EOF)), []int64{1}, nil},
		{linear.NoEffect(io.EOF), []int64{2}, linear.ErrNotLinearizable},
		{io.EOF, nil, linear.ErrInconclusive},
	} {
		require.ErrorIs(t, c.err, io.EOF)
		var h counterHistory
		add(&h, 0, c.err)
		for _, sum := range c.sums {
			add(&h, sum, nil)
		}
		require.ErrorIs(t, h.Check(linear.Counter()), c.want, "%v, then %v", c.err, c.sums)
	}
	require.NoError(t, linear.NoEffect(nil))
}

func TestManyEqualFailedCallsDoNotHideAViolation(t *testing.T) {
	var h counterHistory
	for i := range int64(100) {
		add(&h, 0, io.EOF)
		add(&h, i+i/2+1, nil)
	}
	require.NoError(t, h.Check(linear.Counter()))
	add(&h, 7, nil)
	err := h.Check(linear.Counter())
	require.ErrorIs(t, err, linear.ErrNotLinearizable)
	require.ErrorContains(t, err, "began at 401")
}

func TestAStaleReadOfARegisterIsFoundInItsObject(t *testing.T) {
	type access = linear.Access[string]
	var h linear.History[access, string]
	call := func(object string, in access, out string) {
		_, err := h.Record(object, in, func() (string, error) { return out, nil })
		require.NoError(t, err)
	}
	call("a", access{Write: true, Value: "x"}, "")
	call("b", access{}, "")
	call("a", access{}, "x")
	require.NoError(t, h.Check(linear.Register[string]()))
	call("a", access{}, "")
	require.ErrorContains(t, h.Check(linear.Register[string]()), `object "a": not linearizable`)
}

func TestASearchWithoutEndGivesUpInsideABubble(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var h counterHistory
		for i := range 40 {
			_, err := h.Record("hits", 2<<i, func() (int64, error) { return 0, io.EOF })
			require.True(t, errors.Is(err, io.EOF))
		}
		add(&h, 0, nil)
		require.ErrorIs(t, h.Check(linear.Counter()), linear.ErrInconclusive)
	})
}

func TestAnEmptyHistoryOrModelIsAnError(t *testing.T) {
	var h counterHistory
	require.ErrorIs(t, h.Check(linear.Counter()), linear.ErrInconclusive)
	require.ErrorContains(t, h.Check(linear.NewModel[int, int64, int64](0, nil)), "no step function")
}
