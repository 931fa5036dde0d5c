//go:build procedures && linux

package memory

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	stagesVariable = "MEMORY_TEST_STAGES" // if it is set, the service also handles the queues below

	fanOutQueue   = "campaigns" // a task submits fanOutBatches to workedQueue
	pipelineQueue = "steps"     // a task submits its payload to workedQueue twice
	resultQueue   = "reports"   // a task leaves a large result
	spreadQueue   = "spread"    // a task fills the reserve with tasks for the tenants' queues
	tenants       = 16

	stagesFile  = "stages"  // the workers of the fan-out and the pipeline start when it exists
	refusedFile = "refused" // they create it when they have used up their headroom

	stagePayload  = 4000
	fanOutBatches = 660 // together they exceed memory_bytes
)

type (
	stageTask  = workqueue.Task[[]byte]
	stageQueue = workqueue.Queue[[]byte]
)

func tenantQueue(i int) string { return fmt.Sprint("tenant-", i) }

// stages runs handlers that write, so that accepted work fills the cluster.
func stages(ctx context.Context, n *node.Node) error {
	if os.Getenv(stagesVariable) == "" {
		return nil
	}
	jobs, err := workqueue.Open[[]byte](n, workedQueue, workqueue.Config{})
	if err != nil {
		return err
	}

	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var workers sync.WaitGroup
	start := func(queue, file string, handler func(context.Context, *stageTask) error) {
		workers.Go(func() {
			q, err := workqueue.Open[[]byte](n, queue, workqueue.Config{})
			if err == nil && (file == "" || awaitFile(running, file)) {
				err = q.Handle(running, handler, workqueue.Workers{N: 32})
			}
			if err != nil {
				fail(err)
			}
		})
	}

	start(fanOutQueue, stagesFile, func(ctx context.Context, t *stageTask) error { return noteRefusal(fanOut(ctx, t, jobs)) })
	start(pipelineQueue, stagesFile, func(ctx context.Context, t *stageTask) error {
		_, err := jobs.SubmitSlice(ctx, [][]byte{t.Payload, t.Payload})
		return noteRefusal(err)
	})
	start(resultQueue, "", func(_ context.Context, t *stageTask) error { return t.SetResult(randomBatch(60_000)[0]) })
	start(spreadQueue, stagesFile, func(ctx context.Context, _ *stageTask) error { return spread(ctx, n) })
	for i := range tenants {
		start(tenantQueue(i), workFile, func(context.Context, *stageTask) error { return nil })
	}

	workers.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

func noteRefusal(err error) error {
	if errors.Is(err, workqueue.ErrFull) {
		return errors.Join(err, os.WriteFile(filepath.Join(os.Getenv(folderVariable), refusedFile), nil, 0o600))
	}
	return err
}

// fanOutBatch returns incompressible payloads that are the same in every process.
func fanOutBatch(number int) [][]byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(number))
	random := rand.NewChaCha8(seed)

	batch := make([][]byte, 100)
	for i := range batch {
		batch[i] = make([]byte, stagePayload)
		_, _ = random.Read(batch[i]) // it never fails
	}
	return batch
}

func fanOut(ctx context.Context, t *stageTask, jobs *stageQueue) error {
	next := 0
	if _, err := t.Resume(&next); err != nil {
		return err
	}

	for ; next < fanOutBatches; next++ {
		if _, err := jobs.SubmitSlice(ctx, fanOutBatch(next)); err != nil {
			return errors.Join(err, t.Checkpoint(next))
		}
	}
	return nil
}

// spread submits to queues without a backlog until it is refused. It waits until the other handlers have filled their share.
func spread(ctx context.Context, n *node.Node) error {
	if !awaitFile(ctx, refusedFile) {
		return ctx.Err()
	}

	for i := range tenants {
		q, err := workqueue.Open[[]byte](n, tenantQueue(i), workqueue.Config{})
		if err == nil {
			_, err = q.SubmitSlice(ctx, randomBatch(stagePayload))
		}
		if errors.Is(err, workqueue.ErrFull) && i > 0 {
			return nil
		} else if err != nil {
			return workqueue.Dead(err)
		}
	}
	return workqueue.Dead(errors.New("the reserve has taken the tasks of all tenants"))
}

// storeReceipt makes the last stage need room too.
func storeReceipt(ctx context.Context, n *node.Node, t *stageTask) error {
	if os.Getenv(stagesVariable) == "" {
		return nil
	}
	_, err := n.KV("receipts/").Put(ctx, string(t.ID), []byte("sent"), kv.TTL(time.Minute))
	return err
}
