package archive

import (
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/archive/spool"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// encode returns the replica's state as a compressed and, with a key, encrypted file, which the caller must close.
// It is built before the upload so that a slow store does not make the replica keep old versions of its records.
func (a *Archiver) encode(ctx context.Context, taken time.Time) (data *spool.File, index uint64, err error) {
	data = spool.New()
	source := func(ctx context.Context, to backupfile.Target) error {
		return a.cfg.Replica.Copy(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
			a.spool.Offload(data, size)
			return to(index, rev, size)
		})
	}
	err = a.Encrypted(data, func(w io.Writer) error {
		compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // fails only for an invalid level
		index, err = backupfile.Write(ctx, compressed, a.cfg.Cluster, taken, source)
		return errors.Join(err, compressed.Close())
	})
	if err != nil {
		data.Close()
		return nil, 0, fmt.Errorf("encode the state: %w", err)
	}
	return data, index, nil
}

// save stores the replica's state, which was current at the time taken. The caller must verify the result, or close its data.
func (a *Archiver) save(ctx context.Context, taken time.Time) (saved, error) {
	began := time.Now()
	data, index, err := a.encode(ctx, taken)
	if err != nil {
		return saved{}, err
	}
	o := a.known().owner
	f := file{owner: o, name: o.backupName(index, taken, a.cfg.Node), index: index, taken: taken}
	if err := a.folder.putAndCompare(ctx, f.name, data); err != nil {
		data.Close()
		return saved{}, err
	}
	took := time.Since(began)
	if a.tooSlow(took) && !a.tooSlow(a.known().saveTime) {
		a.cfg.Logger.Warn("backups: the final backup may not finish in time: raise LeaveTimeout (--leave-timeout) and the platform's grace period",
			"backup_took", took.Round(time.Millisecond), "leave_timeout", a.cfg.LeaveTimeout)
	}
	a.update(func(s *state) { s.newest, s.saveTime = f, took })
	a.cfg.Logger.Debug("backups: a backup was saved", "backup", a.folder.path(f.name), "bytes", data.Size(), "took", took)
	return saved{f, data}, nil
}

// saveOrMakeRoom is save. If the write fails, it prunes c, because a full store needs room first.
func (a *Archiver) saveOrMakeRoom(ctx context.Context, c catalog, taken time.Time) (saved, error) {
	b, err := a.save(ctx, taken)
	if keep := a.cfg.Keep; ctx.Err() == nil && errors.As(err, new(writeError)) && a.known().undecodable.name == "" {
		keep.Last = max(keep.Last, 2) // the newest backup may be incomplete
		a.prune(ctx, c, keep, file{})
	}
	return b, err
}

// verifyAndPrune deletes what b has made unnecessary, unless b cannot be decoded: then the older
// backups may be the only readable ones.
func (a *Archiver) verifyAndPrune(ctx context.Context, c catalog, b saved) error {
	if err := a.verify(ctx, b); err != nil {
		return err
	}
	a.prune(ctx, c, a.cfg.Keep, a.known().verified) // the later ones may turn out to be undecodable
	return nil
}

// rescue saves the state of a replica that has no quorum, unless the store has it already. Applied
// entries are committed, so this is a true state of the cluster even if the others are still running.
func (a *Archiver) rescue(ctx context.Context) (saved, error) {
	p := a.cfg.Replica.Position()
	if p.Index <= a.known().newest.index {
		return saved{}, nil
	}
	b, err := a.save(ctx, cmp.Or(p.Current, time.Now()))
	if err == nil {
		a.cfg.Logger.Info("backups: this node has no quorum, and has saved its own state", "backup", a.folder.path(b.name))
	}
	return b, err
}

// prune deletes what this cluster's newest backup has made unnecessary, except spared and the states that
// restores have replaced. c may be from before that backup.
func (a *Archiver) prune(ctx context.Context, c catalog, keep backup.Retention, spared file) {
	newest := a.known().newest
	older := slices.DeleteFunc(c.backups, func(f file) bool { return f.name >= newest.name })
	claims := slices.DeleteFunc(c.claims, func(f file) bool { return f.generation >= newest.generation })
	backups := append([]file{newest}, older...)
	old := expired(backups, keep)
	replaced := a.replacedStates(ctx, backups, old)
	for _, f := range slices.Concat(old, claims, c.reservationsBefore(newest.generation)) {
		if f.name == spared.name || replaced[f.name] {
			continue
		}
		if err := a.folder.delete(ctx, f.name); err != nil {
			// This does not fail the attempt: a retry would take another backup, and fill the store faster.
			a.cfg.Logger.Warn("backups: an expired file was not deleted", "err", display.Error(err))
			a.update(func(s *state) { s.failures++ })
			return
		}
	}
}

// Reserve returns how much of the time for leaving is kept for the final backup. A node cannot know
// beforehand whether it will be the last.
func (a *Archiver) Reserve(total time.Duration) time.Duration {
	if a == nil || a.cfg.Durable {
		return 0
	}
	return max(2*min(a.known().saveTime, total/3), 0)
}

// NeedsFinalBackup reports whether the last writes outlive a stop of all nodes only through the final backup. a may be nil.
func (a *Archiver) NeedsFinalBackup() bool { return a != nil && a.cfg.Store != nil && !a.cfg.Durable }

// tooSlow reports whether Reserve cannot allow twice the time of a backup.
func (a *Archiver) tooSlow(took time.Duration) bool {
	return !a.cfg.Durable && took > a.cfg.LeaveTimeout/3
}

// finalPatience is how long Leave retries for a caller without a time limit.
const finalPatience = time.Minute

// Leave takes the final backup if the cluster may end with this node, and otherwise calls saveParting. It is
// called after the node has tried to hand over its vote. With limited, it retries until ctx ends.
func (a *Archiver) Leave(ctx context.Context, limited bool) error {
	if a.cfg.Store == nil {
		return nil
	}

	sealed, complete := a.cfg.Replica.Seal()
	p := a.cfg.Replica.Position()
	if p.Unseeded {
		return nil
	}
	if !sealed && (!p.Leaderless || p.Removed) {
		a.saveParting(ctx)
		return nil
	}

	a.Close()
	beating, stop := context.WithCancel(ctx)
	var beats sync.WaitGroup
	beats.Go(func() { a.beat(beating, func() bool { return complete }) }) // keeps a successor waiting
	b, err := a.saveFinal(ctx, p.Cluster, complete)
	for began := time.Now(); err != nil && !errors.Is(err, errConflict) && (limited || time.Since(began) < finalPatience) && wait.Sleep(ctx, poll/4); {
		// An attempt that ctx has cut short must not replace the error that says what is wrong with the store.
		if next, again := a.saveFinal(ctx, p.Cluster, complete); again == nil || ctx.Err() == nil {
			b, err = next, again
		}
	}
	stop()
	beats.Wait()

	if err == nil && complete {
		_ = a.renewClaim(ctx, true) // without it, the successor only waits longer
	}
	if err == nil {
		err = a.verify(ctx, b)
		if errors.Is(err, spool.ErrUnreadable) { // the store has the backup, and the disk's failure is logged
			err = nil
		}
	}

	if err != nil {
		a.cfg.Logger.Error("backups: the final backup failed", "newest_backup", a.known().newest.name, "err", display.Error(err))
		return err
	}
	if complete {
		a.cfg.Logger.Info("backups: the cluster stops with this node, and its final backup is saved", "backup", a.folder.path(a.known().newest.name))
	}
	return nil
}

func (a *Archiver) saveFinal(ctx context.Context, cluster uint64, complete bool) (saved, error) {
	_, err := a.survey(ctx, cluster, true)
	switch {
	case errors.Is(err, errConflict):
		return saved{}, a.saveAside(ctx, err)
	case err != nil:
		return saved{}, err
	case complete:
		return a.save(ctx, time.Now())
	}
	return a.rescue(ctx)
}

// saveAside is SaveAside as the final backup. It returns conflict if that has succeeded.
func (a *Archiver) saveAside(ctx context.Context, conflict error) error {
	name, err := a.SaveAside(ctx)
	if err != nil {
		return err
	}
	return fmt.Errorf("the state was saved as %s, which is not restored automatically: %w", name, conflict)
}
