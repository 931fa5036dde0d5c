package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/clatter-go/clatter/node"
)

// clatterProducer is a light client.
type clatterProducer struct{ clatterClient }

func produceClatter(ctx context.Context, d *deployment) (producer, error) {
	n, err := node.Start(ctx, node.Config{ClientOnly: true, Listen: "127.0.0.1:0", Join: d.layout.Peers, Secret: secret, Logger: discard})
	if err != nil {
		return nil, err
	}
	if err := n.Ready(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return &clatterProducer{clatterClient{node: n, keys: n.KV("")}}, nil
}

func (p *clatterProducer) fill(ctx context.Context, tasks int) error {
	q, err := clatterMember{p.node}.queue()
	if err != nil {
		return err
	}
	for tasks > 0 {
		batch := make([][]byte, min(tasks, 50))
		for i := range batch {
			batch[i] = randomPayload()
		}
		if _, err := q.queue.SubmitSlice(ctx, batch); err != nil {
			return err
		}
		tasks -= len(batch)
	}
	return nil
}

// backUp restarts the voters, because a process verifies its first backup, and then only one an hour.
func (p *clatterProducer) backUp(ctx context.Context, r *memoryRun) (err error) {
	for _, a := range r.apps {
		a.kill()
	}
	if r.apps, err = r.launchApps(ctx, r.layout); err != nil {
		return err
	}
	for _, a := range r.apps {
		r.sample(a.process)
	}
	return poll(func() (bool, error) {
		verified, err := askAll[bool](ctx, r.apps, "Verified", nothing, 0)
		return slices.Contains(verified, true), err
	})
}

func (p *clatterProducer) close() error { return p.node.Close() }

// Verified reports whether this process has saved and verified a backup.
func (a *app) Verified(_ None, verified *bool) error {
	m, ok := a.member.(clatterMember)
	if !ok {
		return errors.New("the system verifies no backups")
	}
	report, err := m.node.Admin().Report(a.ctx)
	*verified = err == nil && report.Backups != nil && report.Backups.Verified != ""
	return err
}

// asynqProducer submits through asynq, and writes keys straight to its Redis.
type asynqProducer struct{ redisClient }

func produceAsynq(ctx context.Context, d *deployment) (producer, error) {
	silenceRedis()
	r := redis.NewClient(&redis.Options{Addr: d.layout.Clients[0], PoolSize: submitters, DisableIdentity: true, ReadTimeout: patience})
	// Each of asynq's processes takes one task at a time, so with a sync for each the backlog would drain for minutes.
	syncLess := func(ctx context.Context) error { return r.ConfigSet(ctx, "appendfsync", "everysec").Err() }
	if err := retry(ctx, syncLess); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return asynqProducer{redisClient{redis: r}}, nil
}

func (p asynqProducer) fill(ctx context.Context, tasks int) error {
	submitter := asynq.NewClientFromRedisClient(p.redis)
	return parallel(tasks, submitters, func(int) error {
		_, err := submitter.EnqueueContext(ctx, asynq.NewTask("task", randomPayload()))
		return err
	})
}

func (p asynqProducer) backUp(ctx context.Context, _ *memoryRun) error {
	if err := p.redis.BgSave(ctx).Err(); err != nil {
		return err
	}
	return poll(func() (bool, error) {
		info, err := p.redis.Info(ctx, "persistence").Result()
		if strings.Contains(info, "rdb_last_bgsave_status:err") {
			return false, errors.New("BGSAVE has failed")
		}
		return strings.Contains(info, "rdb_bgsave_in_progress:0"), err
	})
}

func (p asynqProducer) close() error { return p.redis.Close() }
