package page

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
)

func TestStatementsSucceed(t *testing.T) { runStatements(t, nil) }

func TestElectionLoopKeepsCampaigning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leading guarded[lock.Token] // 0 while the job is not running
		faults := make(chan func() error)
		compact = func(ctx context.Context, epoch lock.Token) error {
			leading.set(epoch)
			defer leading.set(0)
			select {
			case fault := <-faults:
				return fault()
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}

		c := startLoop(t, runCompactor)
		var last lock.Token
		leadsAgain := func(after string) {
			c.await("a new epoch after "+after, func() bool { return leading.get() > last })
			last = leading.get()
		}

		leadsAgain("the start")

		faults <- func() error { return errors.New("disk full") }
		leadsAgain("an error")

		faults <- func() error { panic("bug") }
		leadsAgain("a panic")

		faults <- func() error { return nil }
		leadsAgain("the job's end")

		c.backUp()()
		leadsAgain("a restore")

		c.loseQuorum(func() { require.Zero(t, leading.get(), "the job runs without a quorum") })
		leadsAgain("a lost quorum")

		c.cancel()
		require.NoError(t, c.result())
	})
}

func TestElectionLoopStops(t *testing.T) {
	compact = func(ctx context.Context, _ lock.Token) error {
		<-ctx.Done()
		return ctx.Err()
	}
	requireStops(t, runCompactor)
}
