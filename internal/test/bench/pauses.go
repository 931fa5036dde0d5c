package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"
)

// The rows in this file time lock calls beside work on a large state.

const (
	largeState    = 998_000 // keys or tasks; with the writers' keys, just within clatter's default limit
	fillBatch     = 100     // of them in one call; etcd's transactions take at most 128
	fillers       = 3       // callers in each process
	witnessPause  = 5 * time.Millisecond
	largeStateFor = 2 * time.Minute // the longest that filling or emptying may take
)

// besideKeys writes a million keys, and then has 64 callers write until every member has made a snapshot.
func besideKeys(ctx context.Context, b *bench) error {
	d, err := b.open(ctx, layout{})
	if err != nil {
		return err
	}
	return b.witness(ctx, d, "", func() error {
		if _, err := askAll[None](ctx, d.apps, "FillKeys", nothing, largeStateFor); err != nil {
			return err
		}
		writers, filled := *b, time.Now()
		writers.Settings.Time, writers.Settings.Profile = 5*time.Second, "" // the witness has the profile
		for time.Since(filled) < largeStateFor {
			if _, err := writers.runLoad(ctx, d.apps, loadWrites, 64); err != nil {
				return err
			}
			if done, err := d.snapshotsSince(filled); done || err != nil {
				return err
			}
		}
		return errors.New("a member has made no snapshot")
	})
}

// snapshotsSince reports whether every member has written a snapshot. clatter and etcd name those files alike.
func (d *deployment) snapshotsSince(t time.Time) (bool, error) {
	for i := range members {
		found := false
		err := filepath.Walk(filepath.Join(d.layout.Dir, memberName(i)), func(path string, info fs.FileInfo, err error) error {
			found = found || (err == nil && filepath.Ext(path) == ".snap" && info.ModTime().After(t))
			if errors.Is(err, fs.ErrNotExist) { // the member has just deleted it
				return nil
			}
			return err
		})
		if !found || err != nil {
			return false, err
		}
	}
	return true, nil
}

// besideTasks submits a million tasks, and then starts their handlers. Both phases cause snapshots.
func besideTasks(ctx context.Context, b *bench) error {
	d, err := b.open(ctx, layout{})
	if err != nil {
		return err
	}
	if err := b.witness(ctx, d, "while they are submitted", func() error {
		_, err := askAll[None](ctx, d.apps, "FillQueue", nothing, largeStateFor)
		return err
	}); err != nil {
		return err
	}
	return b.witness(ctx, d, "while they run", func() error {
		if _, err := askAll[None](ctx, d.apps, "Work", nothing, 0); err != nil {
			return err
		}
		for deadline := time.Now().Add(largeStateFor); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
			if finished, err := ask[bool](ctx, d.apps[0], "Finished", None{}, 0); finished || err != nil {
				return err
			}
		}
		return errors.New("the tasks did not finish")
	})
}

// witness reports the longest lock call that any process makes during work.
func (b *bench) witness(ctx context.Context, d *deployment, part string, work func() error) error {
	if _, err := askAll[None](ctx, d.apps, "BeginWitness", func(i int) string { return b.profilePath(fmt.Sprint("-witness-", i)) }, 0); err != nil {
		return err
	}
	began := time.Now()
	if err := work(); err != nil {
		return err
	}
	tallies, err := askAll[Tally](ctx, d.apps, "EndWitness", nothing, 0)
	if err != nil {
		return err
	}
	t := sum(tallies)
	p99 := t.p99()
	return b.report(part, milliseconds(slices.Max(t.Latencies)), "ms",
		fmt.Sprintf("(median %.1f ms, p99 %.1f ms, in %.1f s)", milliseconds(t.Latencies[len(t.Latencies)/2]), milliseconds(p99), time.Since(began).Seconds()))
}

// BeginWitness starts a caller that takes and releases a lock of its own, and times each call.
func (a *app) BeginWitness(profilePath string, _ *None) error {
	c, err := a.member.client(a.ctx)
	if err != nil {
		return err
	}
	l, ok := c.(locker)
	if !ok {
		return errors.New("the system has no locks")
	}

	name := fmt.Sprint("witness", a.number)
	var latencies []time.Duration
	once := func() error {
		began := time.Now()
		unlock, err := l.lock(a.ctx, name)
		if err != nil {
			return err
		}
		locked := time.Now()
		err = unlock(a.ctx)
		latencies = append(latencies, locked.Sub(began), time.Since(locked))
		return err
	}

	if err := once(); err != nil {
		return err
	}
	latencies = nil // the first call may open a session

	stopProfile, err := profile(profilePath)
	if err != nil {
		return err
	}

	stop, done := make(chan None), make(chan error, 1)
	go func() {
		for {
			if err := once(); err != nil {
				done <- err
				return
			}
			select {
			case <-stop:
				done <- nil
				return
			case <-time.After(witnessPause):
			}
		}
	}()

	a.endWitness = func() (Tally, error) {
		close(stop)
		err := <-done
		return Tally{Latencies: latencies}, errors.Join(err, stopProfile())
	}
	return nil
}

// EndWitness stops that caller, and returns its times.
func (a *app) EndWitness(_ None, t *Tally) (err error) {
	*t, err = a.endWitness()
	return err
}

// batches returns how many of the batches that make a large state this process adds.
func (a *app) batches() int {
	const all = largeState / fillBatch
	return all*(a.number+1)/members - all*a.number/members
}

// FillKeys writes keys with values of 100 bytes.
func (a *app) FillKeys(None, *None) error {
	w, ok := a.clients[0].(batchWriter)
	if !ok {
		return errors.New("the system has no transactions")
	}
	return parallel(a.batches(), fillers, func(i int) error {
		return w.putAll(a.ctx, numbered(fmt.Sprintf("large/%d/%04d/", a.number, i), fillBatch), payload)
	})
}

// FillQueue submits tasks to the queue that Work opens.
func (a *app) FillQueue(None, *None) error {
	m, ok := a.member.(clatterMember)
	if !ok {
		return errors.New("the system has no batches of tasks")
	}
	q, err := m.queue()
	if err != nil {
		return err
	}
	return parallel(a.batches(), fillers, func(int) error { return q.submitAll(a.ctx, fillBatch) })
}
