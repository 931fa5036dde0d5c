package main

import (
	"context"
	"errors"
	"net/url"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
)

// etcdMember configures one member.
type etcdMember struct {
	Number         int
	Dir            string
	Clients, Peers []string // addresses of all members
}

func (m etcdMember) start() (*embed.Etcd, error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = memberName(m.Number), filepath.Join(m.Dir, memberName(m.Number))
	cfg.ListenClientUrls = []url.URL{{Scheme: "http", Host: m.Clients[m.Number]}}
	cfg.ListenPeerUrls = []url.URL{{Scheme: "http", Host: m.Peers[m.Number]}}
	cfg.AdvertiseClientUrls, cfg.AdvertisePeerUrls = cfg.ListenClientUrls, cfg.ListenPeerUrls
	var all []string
	for i, address := range m.Peers {
		all = append(all, memberName(i)+"=http://"+address)
	}
	cfg.InitialCluster = strings.Join(all, ",")
	cfg.LogLevel, cfg.LogOutputs = "error", []string{cfg.Dir + ".log"}
	return embed.StartEtcd(cfg)
}

// serveEtcd runs a member in a process of its own.
func serveEtcd(ctx context.Context, m etcdMember) error {
	e, err := m.start()
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-e.Err():
		return err
	}
}

type etcdCluster struct {
	processes
	endpoints []string
	embedded  []*embed.Etcd // unless the members are processes
	clients   []*clientv3.Client
}

func startEtcd(ctx context.Context, dir string, killable bool) (cluster, error) {
	c := &etcdCluster{}
	addresses, err := freeAddresses(2 * members)
	if err != nil {
		return c, err
	}
	c.endpoints = addresses[:members]
	for i := range members {
		if err := c.startMember(ctx, etcdMember{Number: i, Dir: dir, Clients: c.endpoints, Peers: addresses[members:]}, killable); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c *etcdCluster) startMember(ctx context.Context, m etcdMember, asProcess bool) error {
	if asProcess {
		cmd, err := childCommand(ctx, roleEtcd, m)
		if err != nil {
			return err
		}
		return c.launch(cmd, m.Dir)
	}
	e, err := m.start()
	if err == nil {
		c.embedded = append(c.embedded, e)
	}
	return err
}

func (c *etcdCluster) dial(_ context.Context, n int) (client, error) {
	remote, err := clientv3.New(clientv3.Config{Endpoints: c.endpoints[n%members:][:1], Logger: zap.NewNop()})
	if err == nil {
		c.clients = append(c.clients, remote)
	}
	return &etcdClient{client: remote}, err
}

// client calls an embedded member directly, and a process over gRPC.
func (c *etcdCluster) client(ctx context.Context, n int) (client, error) {
	if c.embedded == nil {
		return c.dial(ctx, n)
	}
	server := c.embedded[n%members].Server
	select {
	case <-server.ReadyNotify():
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	local := v3client.New(server)
	c.clients = append(c.clients, local)
	return &etcdClient{client: local}, nil
}

func (c *etcdCluster) leadAtFirst(ctx context.Context) error {
	for i, e := range c.embedded {
		if self := e.Server.MemberID(); e.Server.Leader() == self {
			if i == 0 {
				return nil
			}
			return e.Server.MoveLeader(ctx, uint64(self), uint64(c.embedded[0].Server.MemberID()))
		}
	}
	if c.embedded == nil { // only the failover row uses processes, and any leader will do
		return nil
	}
	return errors.New("no member leads")
}

func (c *etcdCluster) killLeader(ctx context.Context) error {
	for i, p := range c.servers() {
		if s, err := c.clients[0].Status(ctx, c.endpoints[i]); err == nil && s.Leader == s.Header.MemberId {
			p.kill()
			return nil
		}
	}
	return errors.New("no member leads")
}

func (c *etcdCluster) stop() {
	for _, client := range c.clients {
		_ = client.Close() // an embedded client always reports that its context has ended
	}
	for _, e := range c.embedded {
		e.Server.HardStop() // Close alone would first try to transfer the leadership
		e.Close()
	}
	c.processes.stop()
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
