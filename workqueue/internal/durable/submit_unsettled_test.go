package durable

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// slowLedger answers each command with the next of its errors.
type slowLedger struct {
	queuehost.Ledger
	ops  []command.Op
	errs chan error
}

func (l *slowLedger) Do(_ context.Context, op command.Op, _ command.Message) (command.Result, error) {
	l.ops = append(l.ops, op)
	return command.Result{}, <-l.errs
}

func TestASubmitOnALostLinkIsUnsettledUntilALaterCommandIsAnswered(t *testing.T) {
	for _, op := range []command.Op{command.OpSubmit, command.OpTxn} {
		synctest.Test(t, func(t *testing.T) {
			ledger := &slowLedger{errs: make(chan error)}
			d := &Queue{Executor: &executor.Executor{Name: "jobs"}, engine: &Engine{Env: &executor.Env{Ctx: t.Context(), Ledger: ledger}}}
			err := outcome.NewUnknownError(context.Canceled, nil)
			late := outcome.ExpectLate(err)

			d.settleLate(op, []command.TaskSpec{{FairKey: "a"}, {}, {FairKey: "b"}, {FairKey: "a"}}, err)
			synctest.Wait()
			require.Empty(t, ledger.ops)
			require.Empty(t, d.submitter.unsettled.of("other"))

			late.End(false)
			ledger.errs <- consensus.ErrOverloaded
			time.Sleep(time.Minute)
			require.Len(t, d.submitter.unsettled.of("a"), 1)
			require.Len(t, d.submitter.unsettled.of("b"), 1)

			ledger.errs <- nil
			synctest.Wait()
			require.Equal(t, []command.Op{op, op}, ledger.ops)
			require.Empty(t, d.submitter.unsettled.byKey)
		})
	}
}
