//go:build linux && procedures

package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// With this argument, the test binary is an instance of the outage test.
const outageArg = "outage-instance"

// The test controls the instances by creating these files in their working directory.
const (
	slowFile    = "slow"    // every fsync takes a second longer
	stalledFile = "stalled" // the dependency does not answer
	finishFile  = "finish"  // the tasks of occupy finish
	auditFile   = "audit"   // the instances list the keys
)

// workers is the number of workers that each instance keeps busy in each queue of occupy.
const workers = 8

func runOutageInstance() error {
	cfg, err := node.ConfigFromEnv()
	if err != nil {
		return err
	}
	ctx := seam.With(context.Background(), seam.Env{FS: slowFS{vfs.OS()}})
	backoff := func(int, error) time.Duration { return 2 * time.Second } // the default grows, and would leave workers without a task
	return node.Run(ctx, cfg, produce, consume, lead, writeKeys,
		occupy("long", workqueue.Config{}, workUntilFinished),
		occupy("dependent", workqueue.Config{Timeout: 5 * time.Second, Backoff: backoff}, pollDependency),
	)
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// occupy returns a function that submits a task for each of its workers, and runs them. It keeps noting
// how many workers are busy with an attempt that still counts, and how many tasks have ended.
func occupy(queue string, cfg workqueue.Config, work func(context.Context) error) func(context.Context, *node.Node) error {
	return func(ctx context.Context, n *node.Node) error {
		q, err := workqueue.Open[int](n, queue, cfg)
		must(err)
		must(n.Ready(ctx))
		_, err = q.SubmitSlice(ctx, make([]int, workers))
		must(err)
		var busy atomic.Int64
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		wg.Go(func() {
			for ; ctx.Err() == nil; sleep(ctx, 300*time.Millisecond) {
				if s, err := q.Stats(ctx); err == nil {
					note(queue, fmt.Sprintf(queueState, busy.Load(), s.Succeeded, s.Failed))
				}
			}
		})
		return q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[int]) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			busy.Add(1)
			context.AfterFunc(ctx, func() { busy.Add(-1) })
			return work(ctx)
		}, workqueue.Workers{N: workers})
	}
}

const queueState = "busy=%d,done=%d,dead=%d"

func workUntilFinished(ctx context.Context) error {
	for ctx.Err() == nil && !exists(finishFile) {
		sleep(ctx, time.Second)
	}
	return ctx.Err()
}

// pollDependency calls the dependency, works for a while and asks to be run again. The call ignores
// its context, as net/smtp does, and fails after a stall.
func pollDependency(ctx context.Context) (err error) {
	for ; exists(stalledFile); sleep(context.Background(), 200*time.Millisecond) {
		err = errors.New("connection reset")
	}
	if err != nil || exists(finishFile) {
		return err
	}
	sleep(ctx, 4*time.Second)
	return workqueue.Snooze(time.Millisecond)
}

// writeKeys writes new keys until the audit, and then notes those that the cluster has.
func writeKeys(ctx context.Context, n *node.Node) error {
	keys := n.KV(n.Name() + "/")
	for ; ctx.Err() == nil && !exists(auditFile); sleep(ctx, 500*time.Millisecond) {
		key := rand.Text()
		if _, err := keys.Put(ctx, key, []byte(key)); err == nil {
			note("written", key)
		}
	}
	for e, err := range keys.Scan(ctx, "") {
		if err != nil {
			return err
		}
		note("stored", string(e.Value))
	}
	note("audited", "all")
	return nil
}

// slowFS delays every fsync while slowFile exists.
type slowFS struct{ vfs.FS }

func (s slowFS) Create(name string) (vfs.File, error) { return withSlowSync(s.FS.Create(name)) }
func (s slowFS) Open(name string) (vfs.File, error)   { return withSlowSync(s.FS.Open(name)) }
func (s slowFS) SyncDir(dir string) error             { return delayed(s.FS.SyncDir(dir)) }

type slowSync struct{ vfs.File }

func (s slowSync) Sync() error { return delayed(s.File.Sync()) }

func withSlowSync(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return slowSync{f}, nil
}

func delayed(result error) error {
	if exists(slowFile) {
		sleep(context.Background(), time.Second)
	}
	return result
}
