package main

import (
	"context"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
)

// etcdHost is an embedded member with the default timings, or a gRPC client of the leader.
// A task is a key, and a worker watches it.
type etcdHost struct {
	server  *etcdserver.EtcdServer // nil on a client
	client  *clientv3.Client
	session *concurrency.Session // opened by the first lock, which join takes
}

func startEtcd(_ context.Context, s setup) (system, error) {
	if s.Host == noReplica {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{hostIP(leader) + ":2379"}, Logger: zap.NewNop()})
		return &etcdHost{client: client}, err
	}

	var peers []string
	for host := range voters {
		peers = append(peers, fmt.Sprintf("%s=http://%s:2380", hostName(host), hostIP(host)))
	}
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = hostName(s.Host), filepath.Join(s.Dir, hostName(s.Host))
	cfg.ListenClientUrls = []url.URL{{Scheme: "http", Host: hostIP(s.Host) + ":2379"}}
	cfg.ListenPeerUrls = []url.URL{{Scheme: "http", Host: hostIP(s.Host) + ":2380"}}
	cfg.AdvertiseClientUrls, cfg.AdvertisePeerUrls = cfg.ListenClientUrls, cfg.ListenPeerUrls
	cfg.InitialCluster = strings.Join(peers, ",")
	cfg.LogLevel, cfg.LogOutputs = "error", []string{cfg.Dir + ".log"}

	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	return &etcdHost{server: e.Server, client: v3client.New(e.Server)}, nil
}

func (e *etcdHost) put(ctx context.Context, key string, value []byte) error {
	_, err := e.client.Put(ctx, key, string(value))
	return err
}

func (e *etcdHost) get(ctx context.Context, key string) error {
	_, err := e.client.Get(ctx, key)
	return err
}

func (e *etcdHost) lock(ctx context.Context, name string) (lease, error) {
	if e.session == nil {
		granted, err := e.client.Grant(ctx, 60)
		if err != nil {
			return lease{}, err
		}
		if e.session, err = concurrency.NewSession(e.client, concurrency.WithLease(granted.ID)); err != nil {
			return lease{}, err
		}
	}
	m := concurrency.NewMutex(e.session, "lock/"+name)
	return lease{unlock: m.Unlock, lost: e.session.Done()}, m.Lock(ctx)
}

func (e *etcdHost) submit(ctx context.Context, queue string, payload []byte) error {
	return e.put(ctx, "queue/"+queue, payload)
}

func (e *etcdHost) work(ctx context.Context, queue string, _ int, handle func([]byte)) error {
	for changes := range e.client.Watch(ctx, "queue/"+queue) {
		for _, change := range changes.Events {
			handle(change.Kv.Value)
		}
	}
	return nil
}

func (e *etcdHost) yield(ctx context.Context) error {
	if e.server == nil {
		return nil
	}

	now := e.server.Leader()
	for _, m := range e.server.Cluster().Members() {
		switch {
		case m.Name != hostName(leader):
		case now == m.ID:
			return nil
		case now == e.server.MemberID():
			return e.server.MoveLeader(ctx, uint64(now), uint64(m.ID))
		}
	}
	return fmt.Errorf("the leader is %v", now)
}
