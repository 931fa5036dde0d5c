package main

import (
	"context"
	"math"
	"net"
	"syscall"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

type silentRedis struct{}

func (silentRedis) Printf(context.Context, string, ...any) {}

func silenceRedis() { redis.SetLogger(silentRedis{}) }

func serveRedis(ctx context.Context, l layout, ps *processes) error { return launchRedis(ctx, l, ps) }

// launchRedis starts a server in a process group of its own, so that a child that rewrites its log ends with it.
func launchRedis(ctx context.Context, l layout, ps *processes, options ...string) error {
	host, port, err := net.SplitHostPort(l.Clients[0])
	if err != nil {
		return err
	}
	options = append(options, "--bind", host, "--port", port, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	cmd := command(ctx, redisServer.path, options...)
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return ps.launch(cmd, l.Dir)
}

type redisMember struct{ address string }

func joinRedis(_ context.Context, l layout) (member, error) {
	silenceRedis()
	return redisMember{l.Clients[0]}, nil
}

func (m redisMember) client(context.Context) (client, error) {
	r := redis.NewClient(&redis.Options{Addr: m.address, PoolSize: 64, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1})
	return redisClient{r, redsync.New(goredis.NewPool(r))}, nil
}

func (redisMember) leads(context.Context) (bool, error) { return true, nil }

type redisClient struct {
	redis *redis.Client
	locks *redsync.Redsync
}

func (c redisClient) put(ctx context.Context, key string, value []byte) error {
	return c.redis.Set(ctx, key, value, 0).Err()
}

func (c redisClient) get(ctx context.Context, key string) ([]byte, error) {
	return c.redis.Get(ctx, key).Bytes()
}

// lock polls with redsync's default delay of 50 to 250 ms.
func (c redisClient) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	m := c.locks.NewMutex("lock:"+name, redsync.WithTries(math.MaxInt))
	return func(ctx context.Context) error {
		_, err := m.UnlockContext(ctx)
		return err
	}, m.LockContext(ctx)
}
