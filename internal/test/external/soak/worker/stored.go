//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// backlogQueue has no workers, so its tasks stay in the state.
func (w *worker) backlogQueue() (*workqueue.Queue[[]byte], error) {
	return workqueue.Open[[]byte](w.node, "backlog", workqueue.Config{})
}

// backlog makes the stored tasks larger than any buffer, because the workload leaves few.
func (w *worker) backlog(ctx context.Context) error {
	q, err := w.backlogQueue()
	if err != nil {
		return err
	}
	_, err = q.SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
		for i := 0; i < 5000 && yield(make([]byte, 100), nil); i++ {
		}
	})
	return err
}

// digest records a summary of the data that does not change once the workload has ended. Keys come from
// the node's own replica.
func (w *worker) digest(ctx context.Context) error {
	// The revision of this write makes the stale scans below wait until the replica has all earlier ones.
	current, err := w.node.KV("").Put(ctx, "digest", nil)
	if err != nil {
		return err
	}

	keys, checksum := 0, crc32.NewIEEE()
	for _, prefix := range []string{registerPrefix, bankPrefix} {
		for e, err := range w.node.KV(prefix).Scan(ctx, "", kv.Stale(time.Minute), kv.AtLeast(current)) {
			if err != nil {
				return err
			}
			keys++
			_, _ = fmt.Fprintf(checksum, "%q=%q", e.Key, e.Value) // a hash does not fail
		}
	}

	total, err := w.node.Counter(totalCounter).Get(ctx)
	if err != nil {
		return err
	}

	q, err := w.backlogQueue()
	if err != nil {
		return err
	}
	tasks, err := q.Stats(ctx)
	if err != nil {
		return err
	}

	status, err := w.node.Status(ctx)
	finish(event.Event{
		Kind: event.Stored, Status: &event.NodeStatus{Applied: status.Applied},
		Value: fmt.Sprintf("%d keys with the checksum %08x, the counter at %d, %d tasks", keys, checksum.Sum32(), total, tasks.Ready),
	}, err)
	return err
}

func (w *worker) backup(ctx context.Context) error {
	f, err := os.Create(*backupFile)
	if err != nil {
		return err
	}
	return errors.Join(w.node.Admin().Snapshot(ctx, f), f.Close())
}

func recoverDirectory() error {
	f, err := os.Create(*backupFile)
	if err != nil {
		return err
	}
	_, err = node.Recover(context.Background(), *dir, f)
	return errors.Join(err, f.Close())
}

func (w *worker) restore(ctx context.Context) error {
	f, err := os.Open(*backupFile)
	if err != nil {
		return err
	}
	return errors.Join(w.node.Admin().Restore(ctx, f), f.Close())
}
