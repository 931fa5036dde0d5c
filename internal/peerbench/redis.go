package main

import (
	"context"
	"errors"
	"math"
	"net"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

type redisCluster struct {
	processes
	address string
}

type silentRedis struct{}

func (silentRedis) Printf(context.Context, string, ...any) {}

func startRedis(ctx context.Context, dir string, _ bool) (cluster, error) {
	redis.SetLogger(silentRedis{})
	c := &redisCluster{}
	addresses, err := freeAddresses(1)
	if err != nil {
		return c, err
	}
	c.address = addresses[0]
	host, port, err := net.SplitHostPort(c.address)
	if err != nil {
		return c, err
	}
	return c, c.launch(command(ctx, redisServer.path, "--bind", host, "--port", port, "--save", "", "--appendonly", "yes", "--appendfsync", "always"), dir)
}

func (c *redisCluster) client(context.Context, int) (client, error) {
	r := redis.NewClient(&redis.Options{Addr: c.address, PoolSize: 64, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1})
	return redisClient{r, redsync.New(goredis.NewPool(r))}, nil
}

func (*redisCluster) leadAtFirst(context.Context) error { return nil }
func (*redisCluster) killLeader(context.Context) error  { return errors.ErrUnsupported }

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
