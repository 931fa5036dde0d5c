package history

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/outcome"
)

// verdict is what Search says of a history of a register, whose calls are "" for a read and
// else the value that is written.
func verdict(l *Log[string, string]) string {
	err := Search(l, MaxSteps, "", func(now, write string, got *string) (string, bool) {
		if write == "" {
			return now, got == nil || *got == now
		}
		return write, true
	})
	if err == nil {
		return ""
	}
	return err.Error()
}

func call(l *Log[string, string], write, read string, err error) {
	l.Do("x", write, func() (string, error) { return read, err })
}

func TestAReadFromThePastIsFound(t *testing.T) {
	var l Log[string, string]
	call(&l, "a", "", nil)
	call(&l, "", "a", nil)
	require.Empty(t, verdict(&l))
	call(&l, "b", "", nil)
	call(&l, "", "a", nil)
	require.Contains(t, verdict(&l), "no order of the calls explains")
}

func TestCallsAtTheSameTimeHaveEitherOrder(t *testing.T) {
	var l Log[string, string]
	l.Do("x", "a", func() (string, error) {
		call(&l, "", "", nil)
		call(&l, "", "a", nil)
		return "", nil
	})
	require.Empty(t, verdict(&l))
	call(&l, "", "", nil)
	require.NotEmpty(t, verdict(&l))
}

func TestAnUnknownWriteMayHappenLateOrNever(t *testing.T) {
	var l Log[string, string]
	call(&l, "late", "", outcome.NewUnknownError(context.Canceled, nil))
	call(&l, "a", "", nil)
	call(&l, "", "a", nil)
	require.Empty(t, verdict(&l))
	call(&l, "", "late", nil)
	require.Empty(t, verdict(&l))
	call(&l, "", "a", nil)
	require.NotEmpty(t, verdict(&l), "but not twice")
}

func TestARefusedWriteNeverHappens(t *testing.T) {
	var l Log[string, string]
	call(&l, "no", "", consensus.ErrNoQuorum)
	call(&l, "", "", nil)
	require.Empty(t, verdict(&l))
	call(&l, "", "no", nil)
	require.NotEmpty(t, verdict(&l))
}

func TestACallThatIsStillUnderWayMayHaveHappened(t *testing.T) {
	var l Log[string, string]
	var wg sync.WaitGroup
	begun, end := make(chan struct{}), make(chan struct{})
	wg.Go(func() {
		l.Do("x", "a", func() (string, error) { close(begun); <-end; return "", nil })
	})
	<-begun
	call(&l, "", "a", nil)
	require.Empty(t, verdict(&l))
	close(end)
	wg.Wait()
}

func TestAHistoryThatShowsNothingIsAFailure(t *testing.T) {
	var l Log[string, string]
	require.Contains(t, verdict(&l), "no call succeeded")
	call(&l, "a", "", outcome.NewUnknownError(context.Canceled, nil))
	require.Contains(t, verdict(&l), "no call succeeded")
}
