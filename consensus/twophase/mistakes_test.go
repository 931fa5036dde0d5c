package twophase_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// namedLink is a link whose identity is the name that names gives to its bank.
type namedLink struct {
	link
	names map[*bank]string
}

func (l namedLink) Identity(context.Context) (string, error) { return l.names[l.p.banks[l.name]], nil }

func (r *rig) identified(names map[*bank]string, a, b *bank) *process {
	p := &process{banks: map[string]*bank{"a": a, "b": b}}
	parts := map[string]twophase.Participant{"a": namedLink{link{p, "a"}, names}, "b": namedLink{link{p, "b"}, names}}
	var err error
	p.Coordinator, err = twophase.Open(r.Node(0), "pay", parts, twophase.Config{Timeout: timeout})
	require.NoError(r.t, err)
	return p
}

func TestARecovererWithTheWrongDatabaseKeepsTheRecordAndReportsIt(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		other := &bank{}
		names := map[*bank]string{r.a: "first", r.b: "second", other: "third"}
		right := r.identified(names, r.a, r.b)
		for name, wrong := range map[string]*process{
			"another database": r.identified(names, r.a, other),
			"swapped":          r.identified(names, r.b, r.a),
			"no identity":      newProcess(t, r.Node(0), "pay", map[string]*bank{"a": r.a, "b": other}),
		} {
			before := r.moved()
			right.on(failAt("before commit b"))
			require.ErrorIs(t, right.transfer(t.Context(), nil), twophase.ErrPending)
			right.on(nil)
			stop := wrong.recover(t)
			time.Sleep(5 * interval)
			s := r.status(0)
			require.Len(t, s.Decided, 1, name)
			require.NotEmpty(t, s.Report.Unreachable, name)
			require.Contains(t, s.Report.Unreachable[0].Err, "not the database that prepared", name)
			stop()

			stop = right.recover(t)
			within(t, 5*interval, name, func() bool { return r.records(0)+len(r.status(0).Report.Unreachable) == 0 })
			require.Equal(t, before+1, r.moved(), name)
			stop()
		}
	})
}

func TestACommitThatAnotherDatabaseAnswersIsPending(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		other := &bank{}
		names := map[*bank]string{r.a: "first", r.b: "second", other: "third"}
		p := r.identified(names, r.a, r.b)
		err := p.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
			defer func() { p.banks["b"] = other }()
			return p.prepareBoth(ctx, tx)
		})
		require.ErrorIs(t, err, twophase.ErrPending)
		time.Sleep(interval)
		require.Len(t, r.status(0).Decided, 1)

		for _, names[other] = range []string{"", "\xff", strings.Repeat("x", twophase.MaxIdentity+1)} {
			require.ErrorIs(t, p.transfer(t.Context(), nil), consensus.ErrInvalid)
		}
	})
}

func TestARepeatThatFailsBeforeTheDecisionIsAConflict(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		pay := func(refuse error) error {
			return r.procs[0].Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(tx *kv.Tx) error {
					tx.Put("paid", nil, kv.IfAbsent())
					return nil
				})
				return errors.Join(r.procs[0].prepareBoth(ctx, tx), refuse)
			})
		}
		require.NotErrorIs(t, pay(errRefused), kv.ErrConflict)
		require.NoError(t, pay(nil), "testing the condition writes nothing")
		err := pay(errRefused)
		for _, want := range []error{twophase.ErrAborted, kv.ErrConflict, errRefused} {
			require.ErrorIs(t, err, want)
		}
		require.Equal(t, 1, r.moved())
	})
}

func TestLeaveWaitsForTransactionsAndRefusesNewOnes(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		leader, leaver, _ := r.roles()
		p := r.procs[leaver]
		p.on(func(context.Context, string) error {
			time.Sleep(50 * time.Millisecond)
			return nil
		})
		var wg sync.WaitGroup
		var last [3]error
		var cleanUp error
		for i := range last {
			wg.Go(func() {
				for last[i] == nil {
					last[i] = p.transfer(t.Context(), nil)
				}
			})
			time.Sleep(130 * time.Millisecond)
		}
		wg.Go(func() {
			_ = r.Node(leaver).Mutex("m").Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error { // it is told to stop
				<-ctx.Done()
				cleanUp = p.transfer(context.WithoutCancel(ctx), nil)
				return nil
			})
		})
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, r.Node(leaver).Leave(ctx))
		wg.Wait()
		require.NoError(t, cleanUp)
		for _, err := range last {
			require.ErrorIs(t, err, consensus.ErrClosed)
			require.ErrorContains(t, err, "before it began")
		}
		require.Positive(t, r.moved())
		require.Zero(t, r.records(leader))
	})
}

func TestDoDoesNotWaitForTheDeletionOfItsRecord(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		require.NoError(t, r.procs[0].transfer(t.Context(), nil))
		require.Equal(t, 1, r.records(0))
		errs := make([]error, kv.MaxOps+10)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = r.procs[0].transfer(t.Context(), nil) })
		}
		wg.Wait()
		require.NoError(t, errors.Join(errs...))
		within(t, time.Second, "the records are deleted without recovery", func() bool { return r.records(0) == 0 })
	})
}
