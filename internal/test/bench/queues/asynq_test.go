package peers

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/stretchr/testify/require"
)

type asynqQueue struct {
	client    *asynq.Client
	inspector *asynq.Inspector
}

func asynqWith(appendfsync string) starter {
	return func(b *testing.B, work func()) queue {
		// Nobody waits for a connection, and the more write at once the more share an fsync.
		redis := asynq.RedisClientOpt{Addr: startRedis(b, appendfsync), PoolSize: callers + *handlers}
		q := asynqQueue{asynq.NewClient(redis), asynq.NewInspector(redis)}
		b.Cleanup(func() { _, _ = q.client.Close(), q.inspector.Close() })
		server := asynq.NewServer(redis, asynq.Config{
			Concurrency:       *handlers,
			TaskCheckInterval: 5 * time.Millisecond, // by default an empty queue costs a second
			LogLevel:          asynq.ErrorLevel,
		})
		require.NoError(b, server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error { work(); return nil })))
		b.Cleanup(server.Shutdown)
		return q
	}
}

func (q asynqQueue) submit(ctx context.Context, _, n int) error {
	for range n {
		if _, err := q.client.EnqueueContext(ctx, asynq.NewTask("task", payload)); err != nil {
			return err
		}
	}
	return nil
}

func (q asynqQueue) finished(context.Context) (bool, error) {
	info, err := q.inspector.GetQueueInfo("default")
	return err == nil && info.Size == 0, err
}

// startRedis returns the address of a server with an append-only file, which it neither rewrites
// nor backs with snapshots.
func startRedis(b *testing.B, appendfsync string) string {
	port := fmt.Sprint(ports(b, 1)[0])
	serve(b, command(b, "redis-server", "--bind", host, "--port", port, "--dir", b.TempDir(),
		"--appendonly", "yes", "--appendfsync", appendfsync, "--auto-aof-rewrite-percentage", "0", "--save", ""))
	addr := net.JoinHostPort(host, port)
	await(b, func(context.Context) error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return addr
}
