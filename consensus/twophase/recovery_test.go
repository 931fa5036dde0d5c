package twophase_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// interval is the time between two rounds of recovery.
const interval = time.Second

// leave prepares both branches of a transfer and leaves them, decided as given.
func (p *process) leave(t *testing.T, commit bool) {
	p.on(failAt("before commit a", "before commit b", "before rollback a", "before rollback b"))
	defer p.on(nil)
	if commit {
		require.ErrorIs(t, p.transfer(t.Context(), nil), twophase.ErrPending)
	} else {
		require.ErrorIs(t, p.transfer(t.Context(), errRefused), twophase.ErrAborted)
	}
}

func (r *rig) reportRev() kv.Rev {
	e, err := r.Node(0).KV(twophase.Prefix).Get(r.t.Context(), "report/pay")
	require.NoError(r.t, err)
	return e.Rev
}

func TestRecoveryLeavesOpenTransactionsAloneHoweverSlowTheListIs(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		// Records that were read before such a list would lack the transactions that it shows.
		recoverer := newProcess(t, r.Node(0), "pay", r.banks())
		recoverer.on(func(_ context.Context, point string) error {
			if strings.HasPrefix(point, "before list") {
				time.Sleep(400 * time.Millisecond)
			}
			return nil
		})
		recoverer.recover(t)
		for range 10 {
			resume := r.procs[0].stall(t, "before decision")
			time.Sleep(timeout - 130*time.Millisecond)
			require.Equal(t, 2, r.prepared())
			require.NoError(t, resume())
		}
		require.Equal(t, 10, r.moved())
	})
}

func TestABranchPreparedAfterItsRollbackIsRolledBack(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		r.procs[0].recover(t)
		var late twophase.ID
		err := r.procs[0].Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
			return tx.Prepare(ctx, "a", func(_ context.Context, id twophase.ID) error {
				late = id
				return errDown
			})
		})
		require.ErrorIs(t, err, twophase.ErrAborted)
		time.Sleep(3 * timeout)
		require.NoError(t, r.a.prepare(late, 1))
		within(t, 2*time.Second, "it is rolled back", func() bool { return r.prepared() == 0 })
		require.Zero(t, r.moved())
	})
}

func TestABrokenParticipantDelaysNoOtherAndKeepsTheRecord(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var count atomic.Int64
	for name, broken := range map[string]func(context.Context) error{
		"fails": func(context.Context) error {
			return fmt.Errorf("port %d\x1b[2J%s", count.Add(1), strings.Repeat("é", 999))
		},
		"panics": func(context.Context) error { panic("bad") },
		"hangs":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		for _, call := range []string{"before list a", "before commit a"} {
			t.Run(name+" "+call, func(t *testing.T) {
				var log logtest.Buffer
				inBubble(t, 1, func(t *testing.T, r *rig) {
					p := r.procs[0]
					p.leave(t, true)
					p.on(func(ctx context.Context, point string) error {
						if point == call {
							return broken(ctx)
						}
						return nil
					})
					p.recover(t)
					within(t, 2*time.Second, "b is committed", func() bool { return r.prepared() == 1 })
					time.Sleep(12 * time.Second)
					rev := r.reportRev()
					time.Sleep(21 * time.Second)
					require.Equal(t, rev, r.reportRev(), "an unchanged report is not written")
					require.Equal(t, 1, strings.Count(log.String(), "twophase: recovery cannot"), log.String())

					s := r.status(0)
					require.Len(t, s.Decided, 1)
					var text string
					if call == "before list a" {
						require.Len(t, s.Report.Unreachable, 1)
						text = s.Report.Unreachable[0].Err
					} else {
						require.Len(t, s.Report.InDoubt, 1)
						require.Equal(t, twophase.StateCommit, s.Report.InDoubt[0].State)
						text = s.Report.InDoubt[0].Err
					}
					require.Contains(t, text, `"a"`)
					require.NotContains(t, text, "\x1b")
					require.LessOrEqual(t, len(text), 256)

					p.on(nil)
					within(t, 15*time.Second, "all is finished", func() bool {
						s := r.status(0)
						return len(s.Decided)+len(s.Report.InDoubt)+len(s.Report.Unreachable) == 0
					})
					require.Equal(t, 1, r.moved())
				}, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
			})
		}
	}
}

func TestBranchesFromBeforeARestoreAreForeignAndLeftAlone(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, newCluster := range []bool{false, true} {
		inBubble(t, 1, func(t *testing.T, r *rig) {
			n := r.Node(0)
			r.procs[0].leave(t, true)
			var backup bytes.Buffer
			require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
			r.procs[0].on(failAt("before commit b")) // a commits, and the restore loses the decision
			require.ErrorIs(t, r.procs[0].transfer(t.Context(), nil), twophase.ErrPending)
			if newCluster {
				n = nodetest.Single(t)
			}
			require.NoError(t, n.Admin().Restore(t.Context(), &backup))
			p := newProcess(t, n, "pay", r.banks())
			p.recover(t)
			time.Sleep(sessionTTL + 2*timeout)
			require.NoError(t, p.transfer(t.Context(), nil))
			time.Sleep(interval) // its record is deleted

			branches, err := p.InDoubt(t.Context())
			require.NoError(t, err)
			require.Len(t, branches, 3)
			s, err := twophase.Inspect(t.Context(), n, "pay")
			require.NoError(t, err)
			require.Len(t, s.Decided, 1, "the record stays for the operator")
			require.True(t, s.Decided[0].Branches[0].Foreign)
			states := map[twophase.State]int{}
			for i, d := range s.Report.InDoubt {
				require.True(t, d.Foreign)
				require.Equal(t, branches[i], d.Branch)
				states[d.State]++
				require.NoError(t, p.banks[d.Participant].Commit(t.Context(), d.ID))
			}
			require.Equal(t, map[twophase.State]int{twophase.StateCommit: 2, twophase.StateUnknown: 1}, states)
			within(t, 3*time.Second, "the record and the report are cleared", func() bool {
				s, err := twophase.Inspect(t.Context(), n, "pay")
				return err == nil && len(s.Decided)+len(s.Report.InDoubt) == 0
			})
			require.Equal(t, 3, r.moved())
		})
	}
}

func TestARestoreDuringARoundDoesNotRollBackACommittedTransaction(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		var backup bytes.Buffer
		require.NoError(t, r.Node(0).Admin().Snapshot(t.Context(), &backup))
		p := r.procs[0]
		p.on(failAt("before commit b"))
		require.ErrorIs(t, p.transfer(t.Context(), nil), twophase.ErrPending)
		restore := sync.OnceValue(func() error { return r.Node(0).Admin().Restore(t.Context(), &backup) })
		p.on(func(_ context.Context, point string) error {
			if point == "after list b" {
				return restore()
			}
			return nil
		})
		p.recover(t)
		within(t, time.Minute, "the branch is reported", func() bool { return len(r.status(0).Report.InDoubt) == 1 })
		require.NoError(t, restore())
		require.Equal(t, 1, r.prepared())
	})
}

func TestCoordinatorsAndClustersThatShareADatabaseLeaveEachOtherAlone(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 1, func(t *testing.T, r *rig) {
		others := []*process{
			newProcess(t, r.Node(0), "pay/x", r.banks()),
			newProcess(t, r.Node(0), `'; DROP TABLE "pay" --`, r.banks()),
			newProcess(t, nodetest.Single(t), "pay", r.banks()),
		}
		for _, p := range others {
			p.leave(t, true)
		}
		require.NoError(t, r.a.prepare("another program's", 0))
		r.procs[0].leave(t, false)
		r.procs[0].recover(t)
		time.Sleep(3 * timeout)
		require.Equal(t, 7, r.prepared())
		branches, err := r.procs[0].InDoubt(t.Context())
		require.NoError(t, err)
		require.Len(t, branches, 2, "those of the other cluster")
		require.True(t, branches[0].Foreign && branches[1].Foreign)
		ids, err := r.b.Prepared(t.Context())
		require.NoError(t, err)
		for _, id := range ids {
			require.Regexp(t, `^clatter-[0-9a-f-]{90}$`, string(id))
		}
		names, err := twophase.Names(t.Context(), r.Node(0))
		require.NoError(t, err)
		require.Equal(t, []string{`'; DROP TABLE "pay" --`, "pay", "pay/x"}, names)

		require.NoError(t, r.a.Rollback(t.Context(), "another program's"))
		for _, p := range others {
			p.recover(t)
		}
		within(t, 2*time.Second, "each finishes its own", func() bool { return r.prepared() == 0 })
		require.Equal(t, 3, r.moved())
	})
}

func TestARecovererThatLacksAParticipantKeepsItsBranchAndTheRecord(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		// Both participants are in one database, so each lists the other's branch.
		both := newProcess(t, r.Node(0), "pay", map[string]*bank{"a": r.a, "b": r.a})
		both.leave(t, true)
		branches, err := both.InDoubt(t.Context())
		require.NoError(t, err)
		require.Len(t, branches, 2)
		require.ElementsMatch(t, r.status(0).Decided[0].Branches, branches)

		stop := newProcess(t, r.Node(0), "pay", map[string]*bank{"a": r.a}).recover(t)
		time.Sleep(5 * interval)
		s := r.status(0)
		require.Equal(t, 1, r.prepared())
		require.Len(t, s.Decided, 1)
		require.True(t, s.Report.InDoubt[0].Foreign)
		require.Equal(t, "b", s.Report.Unreachable[0].Participant)
		stop()

		both.on(func(_ context.Context, point string) error {
			if point == "before commit a" {
				t.Error("a was given the branch of b")
			}
			return nil
		})
		both.recover(t)
		within(t, 3*time.Second, "all is finished", func() bool { return r.records(0) == 0 })
		require.Zero(t, r.moved())
	})
}

func TestAnUnreadableRecordIsNotTakenForAnAbort(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		r.procs[0].leave(t, true)
		_, err := r.Node(0).KV(twophase.Prefix).Put(t.Context(), "tx/pay/"+r.status(0).Decided[0].Transaction, []byte("damaged"))
		require.NoError(t, err)
		r.procs[0].recover(t)
		time.Sleep(3 * interval)
		require.Equal(t, 2, r.prepared())
		require.Equal(t, twophase.StateUnknown, r.status(0).Report.InDoubt[0].State)
	})
}

func TestTheReportIsBoundedAndIsNotWrittenUnderOrdinaryLoad(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 1, func(t *testing.T, r *rig) {
		p := r.procs[0]
		require.Empty(t, r.status(0).Recoverer)
		stop := p.recover(t)
		time.Sleep(interval)
		require.Equal(t, "n0", r.status(0).Recoverer)
		rev := r.reportRev()
		for range 10 {
			resume := p.stall(t, "before decision")
			time.Sleep(interval / 2)
			require.NoError(t, resume())
		}
		require.Equal(t, rev, r.reportRev())

		foreign := newProcess(t, nodetest.Single(t), "pay", r.banks())
		for range 60 {
			foreign.leave(t, false)
		}
		time.Sleep(3 * interval)
		rep := r.status(0).Report
		require.Equal(t, []int{100, 20}, []int{len(rep.InDoubt), rep.Omitted})

		stop()
		s := r.status(0)
		require.Empty(t, s.Recoverer)
		require.Equal(t, rep, s.Report)

		r.b.setDown(true)
		branches, err := p.InDoubt(t.Context())
		require.ErrorIs(t, err, errDown)
		require.Len(t, branches, 60)
	})
}

func TestRunEndsWithItsContextOrItsNode(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*interval)
		defer cancel()
		require.NoError(t, r.procs[0].Run(ctx))
		result := make(chan error, 2)
		for range 2 { // one leads and one waits
			go func() { result <- r.procs[0].Run(t.Context()) }()
		}
		time.Sleep(interval)
		require.NoError(t, r.Node(0).Close())
		for range 2 {
			err := <-result
			require.True(t, errors.Is(err, consensus.ErrClosed), err)
		}
	})
}
