package main

import (
	"context"
	"time"

	"github.com/hibiken/asynq"
)

// serveAsynq starts a Redis server that does not rewrite its log during the measurement.
func serveAsynq(ctx context.Context, l layout, ps *processes) error {
	return launchRedis(ctx, l, ps, "--auto-aof-rewrite-percentage", "0")
}

type asynqMember struct {
	tasksOnly
	redis     asynq.RedisClientOpt
	submitter *asynq.Client
	inspector *asynq.Inspector
}

func joinAsynq(ctx context.Context, l layout) (member, error) {
	silenceRedis()
	// Nobody waits for a connection, and the more write at once the more share a sync.
	redis := asynq.RedisClientOpt{Addr: l.Clients[0], PoolSize: submitters + handlers}
	m := &asynqMember{redis: redis, submitter: asynq.NewClient(redis), inspector: asynq.NewInspector(redis)}
	return m, retry(ctx, func(context.Context) error { return m.submitter.Ping() })
}

func (m *asynqMember) work(_ context.Context, handled func()) (taskQueue, error) {
	server := asynq.NewServer(m.redis, asynq.Config{
		Concurrency:       handlers,
		TaskCheckInterval: 5 * time.Millisecond, // by default an empty queue costs a second
		LogLevel:          asynq.ErrorLevel,
	})
	return m, server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		handled()
		return nil
	}))
}

func (m *asynqMember) submit(ctx context.Context) error {
	_, err := m.submitter.EnqueueContext(ctx, asynq.NewTask("task", payload))
	return err
}

func (m *asynqMember) finished(context.Context) (bool, error) {
	info, err := m.inspector.GetQueueInfo("default")
	return err == nil && info.Size == 0, err
}
