package fleettest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// recoveryTime is how long a fleet without faults may take to become ready. It allows for a merge, a
	// restart and a re-forming after 35 s without a leader.
	recoveryTime = 2 * time.Minute

	resetAdvice  = "voters reset"
	rescueAdvice = "keeps a state that the cluster of"
)

// launch starts the fleet, and returns when it has a history.
func (f *fleet) launch() {
	f.start(append(f.newSpecs(f.size, false), f.newSpecs(f.nonVoters, true)...)...)
	f.settle()
}

// settle waits for the faults to end and for all pods to be ready in one cluster, and checks its state.
func (f *fleet) settle() {
	f.faults.Wait()
	f.await(func() []error {
		if errs := probe(f.pods); len(errs) > 0 {
			return errs
		}
		return f.split()
	})
	f.journal.event("all pods are ready in one cluster")
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	f.checker.checkHistory(ctx, f.pods[0].process.Load())
	f.checker.checkWrites(ctx, f.pods[0].process.Load())
	if f.t.Failed() {
		f.t.FailNow()
	}
}

// awaitReady waits for the readiness probes of pods.
func (f *fleet) awaitReady(pods ...*pod) {
	f.await(func() []error { return probe(pods) })
	f.journal.event("ready: %v", pods)
}

// await polls until check finds nothing. It acts as an operator does: if the faults are over and the pods
// keep asking for it, it resets the voters, once, or rescues the state of replicas that were left behind.
func (f *fleet) await(check func() []error) {
	patience := mergeTime
	if f.joinComplete {
		patience = recoveryTime - mergeTime // such a fleet should need no operator
	}
	for calm, reset := time.Now(), false; ; f.wait(50 * time.Millisecond) {
		errs := check()
		needsRescue := len(errs) > 0 && strings.Contains(errors.Join(errs...).Error(), rescueAdvice)
		f.checker.noteRescueAdvice(needsRescue)
		switch {
		case len(errs) == 0:
			return
		case f.t.Failed():
			f.t.FailNow()
		case f.exposure.has(silence) || f.exposure.has(wrongList) || f.exposure.has(noClaim):
			calm = time.Now()
		case time.Since(calm) > recoveryTime:
			f.t.Fatalf("the fleet is not ready %v after the last fault:\n%v", recoveryTime, errors.Join(errs...))
		case time.Since(calm) > patience && needsRescue:
			require.True(f.t, f.checker.mayLose.Load(), "orderly events must need no operator:\n%v", errors.Join(errs...))
			f.rescue()
			calm = time.Now()
		case time.Since(calm) > patience && !reset && strings.Contains(errors.Join(errs...).Error(), resetAdvice):
			f.resetVoters(errs)
			calm, reset = time.Now(), true
		}
	}
}

// resetVoters calls ResetVoters on a pod that asks for it.
func (f *fleet) resetVoters(errs []error) {
	require.True(f.t, f.checker.mayLose.Load(), "orderly events must need no operator:\n%v", errors.Join(errs...))
	i := slices.IndexFunc(errs, func(err error) bool { return strings.Contains(err.Error(), resetAdvice) })
	unready, _ := errors.AsType[*unreadyError](errs[i])
	f.journal.event("the operator resets the voters, because %v", unready)
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	// What counts is that the fleet becomes ready afterwards.
	f.journal.event("ResetVoters returns %v", unready.pod.process.Load().Admin().ResetVoters(ctx))
}

// rescue does what replicas advise that were left behind: it restores their state into the cluster that
// serves, and restarts them.
func (f *fleet) rescue() {
	var behind, serving []*process
	for _, p := range f.voting() {
		if err := p.ready(); err == nil {
			serving = append(serving, p.process.Load())
		} else if strings.Contains(err.Error(), rescueAdvice) {
			behind = append(behind, p.process.Load())
		}
	}
	require.NotEmpty(f.t, behind, "no pod asks for a rescue: %v", probe(f.pods))
	require.NotEmpty(f.t, serving)
	f.journal.event("the operator restores the state of %v", behind[0].pod)
	var file bytes.Buffer
	require.NoError(f.t, behind[0].Admin().SnapshotStale(f.within(time.Minute), &file))
	require.NoError(f.t, serving[0].Admin().Restore(f.within(time.Minute), &file))
	for _, proc := range behind {
		proc.dismissed.Store(true)
		proc.stop()
	}
}

// unreadyError is a failed check of one pod.
type unreadyError struct {
	pod   *pod
	cause error
}

func (e *unreadyError) Error() string { return fmt.Sprintf("%s: %v", e.pod, e.cause) }

// onEach runs check on all pods at once, and returns the failures.
func onEach(pods []*pod, check func(*pod) error) []error {
	errs := make([]error, len(pods))
	var wg sync.WaitGroup
	for i, p := range pods {
		wg.Go(func() {
			if err := check(p); err != nil {
				errs[i] = &unreadyError{p, err}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func probe(pods []*pod) []error { return onEach(pods, (*pod).ready) }

// split reports the pods that do not see a write of the first one.
func (f *fleet) split() []error {
	ctx, cancel := context.WithTimeout(f.t.Context(), 3*time.Second)
	defer cancel()
	mark := time.Now().String()
	if _, err := f.pods[0].process.Load().KV("").Put(ctx, "mark", []byte(mark)); err != nil {
		return []error{&unreadyError{f.pods[0], err}}
	}
	return onEach(f.pods, func(p *pod) error {
		entry, err := p.process.Load().KV("").Get(ctx, "mark")
		if err == nil && string(entry.Value) != mark {
			return fmt.Errorf("it is not in the cluster of %s", f.pods[0])
		}
		return err
	})
}
