package main

import (
	"context"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
)

type etcdMember struct{ *embed.Etcd }

func joinEtcd(_ context.Context, l layout) (member, error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = memberName(l.Number), filepath.Join(l.Dir, memberName(l.Number))
	cfg.ListenClientUrls = []url.URL{{Scheme: "http", Host: l.Clients[l.Number]}}
	cfg.ListenPeerUrls = []url.URL{{Scheme: "http", Host: l.Peers[l.Number]}}
	cfg.AdvertiseClientUrls, cfg.AdvertisePeerUrls = cfg.ListenClientUrls, cfg.ListenPeerUrls
	var all []string
	for i, address := range l.Peers {
		all = append(all, memberName(i)+"=http://"+address)
	}
	cfg.InitialCluster = strings.Join(all, ",")
	cfg.LogLevel, cfg.LogOutputs = "error", []string{cfg.Dir + ".log"}
	e, err := embed.StartEtcd(cfg)
	return etcdMember{e}, err
}

// client calls the embedded member directly.
func (m etcdMember) client(ctx context.Context) (client, error) {
	select {
	case <-m.Server.ReadyNotify():
		return &etcdClient{client: v3client.New(m.Server)}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (m etcdMember) leads(context.Context) (bool, error) {
	return m.Server.Leader() == m.Server.MemberID(), nil
}

func dialEtcd(_ context.Context, l layout) (member, error) {
	return remoteMember(func(context.Context) (client, error) {
		remote, err := clientv3.New(clientv3.Config{Endpoints: l.Clients[l.Number:][:1], Logger: zap.NewNop()})
		return &etcdClient{client: remote}, err
	}), nil
}

type etcdClient struct {
	client  *clientv3.Client
	session *concurrency.Session // opened by the first lock; one caller locks at a time
}

func (c *etcdClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.client.Put(ctx, key, string(value))
	return err
}

func (c *etcdClient) get(ctx context.Context, key string) ([]byte, error) {
	r, err := c.client.Get(ctx, key)
	if err != nil || len(r.Kvs) == 0 {
		return nil, err
	}
	return r.Kvs[0].Value, nil
}

func (c *etcdClient) lock(ctx context.Context, name string) (unlock func(context.Context) error, err error) {
	if c.session == nil {
		if c.session, err = concurrency.NewSession(c.client, concurrency.WithTTL(60)); err != nil {
			return nil, err
		}
	}
	m := concurrency.NewMutex(c.session, "lock/"+name)
	return m.Unlock, m.Lock(ctx)
}

func (c *etcdClient) hold(ctx context.Context, name string, ttl time.Duration) error {
	s, err := concurrency.NewSession(c.client, concurrency.WithTTL(int(ttl.Seconds())))
	if err != nil {
		return err
	}
	return concurrency.NewMutex(s, "lock/"+name).Lock(ctx)
}

func (c *etcdClient) putAll(ctx context.Context, keys []string, value []byte) error {
	puts := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		puts[i] = clientv3.OpPut(key, string(value))
	}
	_, err := c.client.Txn(ctx).Then(puts...).Commit()
	return err
}

func (c *etcdClient) watch(ctx context.Context, key string, seen func([]byte)) error {
	changes := c.client.Watch(ctx, key)
	go func() {
		for batch := range changes {
			for _, e := range batch.Events {
				seen(e.Kv.Value)
			}
		}
	}()
	return nil
}
