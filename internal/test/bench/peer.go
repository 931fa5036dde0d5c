package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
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
	needs  []program
	// rounds limits the rounds in which it takes part, unless -peers names it; 0 is no limit.
	rounds     int
	warmUp     time.Duration // for a JIT compiler
	leaderOnly bool          // it forwards nothing, so all callers are at the leader
	// serve launches the servers, in the order of their numbers. It is nil for a system that is embedded.
	serve func(ctx context.Context, l layout, ps *processes) error
	// join runs in each application process, and need not wait until the system serves.
	join func(ctx context.Context, l layout) (member, error)
	// dial replaces join in a process that uses the system's gRPC API.
	dial func(ctx context.Context, l layout) (member, error)
	// produce connects the job itself to the system, for the memory rows.
	produce func(ctx context.Context, d *deployment) (producer, error)
}

var peers = []peer{
	{name: ours, about: "3 embedded nodes, QUIC with TLS", join: joinClatter, dial: dialClatter, produce: produceClatter},
	{
		name: "etcd", module: "go.etcd.io/etcd/server/v3", about: "3 embedded members, plain TCP", join: joinEtcd, dial: dialEtcd,
		groups: []string{"api", "lock", "handover", "write", "read", "read-leader", "watch", "start", "failover", "takeover", "pause"},
	},
	{
		name: "dragonboat", module: "github.com/lni/dragonboat/v4",
		about: "3 embedded hosts, plain TCP, a map as the state machine, no snapshots", join: joinDragonboat,
		groups: []string{"write", "complete", "read", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "hashicorp-raft", title: "hashicorp/raft", module: "github.com/hashicorp/raft", rounds: briefRounds, leaderOnly: true,
		about: "the same, with BoltDB and a log cache; all callers are at the leader", join: joinHashicorp,
		groups: []string{"write", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "zookeeper", title: "ZooKeeper", rounds: 1, warmUp: 9 * time.Second, needs: []program{java, zooKeeperJar},
		about: "3 servers, plain TCP; a read is sync and get", serve: serveZooKeeper, join: joinZooKeeper,
		groups: []string{"lock", "handover", "write", "read", "read-leader", "watch", "start", "failover"},
	},
	{
		name: "redis", title: "Redis", needs: []program{redisServer},
		about: "1 server without a replica, appendfsync always, plain TCP; locks by redsync", serve: serveRedis, join: joinRedis,
		groups: []string{"lock", "handover", "write", "read"},
	},
	{
		name: "river", title: "River", module: "github.com/riverqueue/river", needs: []program{postgreSQL},
		about: "1 PostgreSQL server without a replica, plain TCP", serve: servePostgreSQL, join: joinRiver,
		groups: []string{"durable"},
	},
	{
		name: "asynq", module: "github.com/hibiken/asynq", needs: []program{redisServer},
		about: "1 Redis server without a replica, appendfsync always, plain TCP", serve: serveAsynq, join: joinAsynq, produce: produceAsynq,
		groups: []string{"durable", "memory"},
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

// cluster is a running system, as its job sees it.
type cluster interface {
	// running returns the processes that were started for it.
	running() []*process
	stop() error
}

// member is a system as one application process sees it. It ends with that process.
type member interface {
	// client returns a new client, with a session of its own.
	client(ctx context.Context) (client, error)
	// leads reports whether this member is the leader.
	leads(ctx context.Context) (bool, error)
}

// worker is a member that has a durable queue.
type worker interface {
	// work starts handlers that only call handled.
	work(ctx context.Context, handled func()) (taskQueue, error)
}

type taskQueue interface {
	// submit returns when the store has synced one more task.
	submit(ctx context.Context) error
	// finished asks the store whether all of its tasks have ended.
	finished(ctx context.Context) (bool, error)
}

// tasksOnly is embedded in members that have no keys.
type tasksOnly struct{}

func (tasksOnly) client(context.Context) (client, error) { return nil, errors.ErrUnsupported }
func (tasksOnly) leads(context.Context) (bool, error)    { return false, errors.ErrUnsupported }

// client is one session. It ends with its process.
type client interface {
	put(ctx context.Context, key string, value []byte) error
	// get reads with the strongest consistency that the system has.
	get(ctx context.Context, key string) ([]byte, error)
}

// locker is a client with blocking mutual exclusion.
type locker interface {
	lock(ctx context.Context, name string) (unlock func(context.Context) error, err error)
}

// holder is a client that can take a lock in a new session, and keep it until its process ends.
type holder interface {
	hold(ctx context.Context, name string, ttl time.Duration) error
}

// batchWriter is a client that can set several keys in one transaction.
type batchWriter interface {
	putAll(ctx context.Context, keys []string, value []byte) error
}

// watcher is a client that can call seen with each new value of a key, until ctx ends.
type watcher interface {
	watch(ctx context.Context, key string, seen func(value []byte)) error
}
