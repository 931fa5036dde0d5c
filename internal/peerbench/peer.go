package main

import (
	"cmp"
	"context"
	"fmt"
)

const (
	ours    = "clatter"
	members = 3
)

// peer is a system that can be measured. All of them sync a write before they acknowledge it.
type peer struct {
	name   string
	title  string // in tables, if it differs from the name
	module string // if it is compiled into this program
	about  string
	groups []string // of the rows in which it takes part; clatter takes part in all
	once   bool     // takes part only in the first round, because it is slow to warm up
	needs  []program
	// start launches an empty cluster, and need not wait until it serves. If killable is set, members
	// run as processes where the system allows it. The caller stops the cluster, also after an error.
	start func(ctx context.Context, dir string, killable bool) (cluster, error)
}

var peers = []peer{
	{name: ours, about: "3 nodes in this process, QUIC with TLS", start: startClatter},
	{
		name: "etcd", module: "go.etcd.io/etcd/server/v3", about: "3 embedded members, plain TCP", start: startEtcd,
		groups: []string{"api", "lock", "handover", "write", "read", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "dragonboat", module: "github.com/lni/dragonboat/v4",
		about: "3 hosts in this process, plain TCP, a map as the state machine, no snapshots", start: startDragonboat,
		groups: []string{"write", "read", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "hashicorp-raft", title: "hashicorp/raft", module: "github.com/hashicorp/raft",
		about: "the same, with BoltDB and a log cache; all callers are at the leader", start: startHashicorp,
		groups: []string{"write", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "zookeeper", title: "ZooKeeper", once: true,
		about: "3 servers, plain TCP; a read is sync and get", start: startZooKeeper, needs: []program{java, zooKeeperJar},
		groups: []string{"lock", "handover", "write", "read", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "redis", title: "Redis",
		about: "1 server without a replica, appendfsync always, plain TCP; locks by redsync", start: startRedis, needs: []program{redisServer},
		groups: []string{"lock", "handover", "write", "read"},
	},
}

func peerNamed(name string) (peer, error) {
	for _, p := range peers {
		if p.name == name {
			return p, nil
		}
	}
	return peer{}, fmt.Errorf("there is no peer %q: -list prints them", name)
}

// peerTitle also accepts the peers of suites, whose names are their titles.
func peerTitle(name string) string {
	p, _ := peerNamed(name)
	return cmp.Or(p.title, name)
}

// cluster is a running system.
type cluster interface {
	// client returns a new client of member n%3, with a session of its own.
	client(ctx context.Context, n int) (client, error)
	// leadAtFirst makes member 0 the leader. It is repeated until it succeeds.
	leadAtFirst(ctx context.Context) error
	// killLeader stops the leader without notice to the others.
	killLeader(ctx context.Context) error
	// servers returns the members that are processes.
	servers() []*process
	stop()
}

// client is one session. It ends with the process of its job.
type client interface {
	put(ctx context.Context, key string, value []byte) error
	// get reads with the strongest consistency that the system has.
	get(ctx context.Context, key string) ([]byte, error)
}

// locker is a client with blocking mutual exclusion.
type locker interface {
	lock(ctx context.Context, name string) (unlock func(context.Context) error, err error)
}

// watcher is a client that can call seen with each new value of a key, until ctx ends.
type watcher interface {
	watch(ctx context.Context, key string, seen func(value []byte)) error
}
