package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"
)

const shard = 1

type dragonboatCluster struct {
	processes // none
	hosts     []dragonboatHost
}

// dragonboatHost is a member, and its client.
type dragonboatHost struct {
	host  *dragonboat.NodeHost
	state *mapState
	close func()
}

// startDragonboat uses the timers of the library's examples.
func startDragonboat(_ context.Context, dir string, _ bool) (cluster, error) {
	for _, name := range []string{"raft", "rsm", "transport", "dragonboat", "logdb", "raftpb", "config", "settings", "pebblekv", "registry", "server", "utils"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	c := &dragonboatCluster{}
	addresses, err := freeAddresses(members)
	if err != nil {
		return c, err
	}
	targets := map[uint64]dragonboat.Target{}
	for i, address := range addresses {
		targets[uint64(i+1)] = address
	}
	for i, address := range addresses {
		host, err := dragonboat.NewNodeHost(config.NodeHostConfig{NodeHostDir: filepath.Join(dir, memberName(i)), RTTMillisecond: 200, RaftAddress: address})
		if err != nil {
			return c, err
		}
		state := newMapState()
		c.hosts = append(c.hosts, dragonboatHost{host, state, sync.OnceFunc(host.Close)})
		create := func(uint64, uint64) statemachine.IStateMachine { return dragonboatMachine{state} }
		cfg := config.Config{ReplicaID: uint64(i + 1), ShardID: shard, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true}
		if err := host.StartReplica(targets, false, create, cfg); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c *dragonboatCluster) client(_ context.Context, n int) (client, error) {
	return c.hosts[n%members], nil
}

func (c *dragonboatCluster) leader() (int, error) {
	id, _, known, err := c.hosts[0].host.GetLeaderID(shard)
	if err != nil || !known {
		return 0, errors.Join(errors.New("no member leads"), err)
	}
	return int(id) - 1, nil
}

func (c *dragonboatCluster) leadAtFirst(context.Context) error {
	leader, err := c.leader()
	if err != nil || leader == 0 {
		return err
	}
	return errors.Join(errors.New("another member leads"), c.hosts[leader].host.RequestLeaderTransfer(shard, 1))
}

// killLeader closes the host, which does not transfer the leadership. stop waits for that.
func (c *dragonboatCluster) killLeader(context.Context) error {
	leader, err := c.leader()
	if err == nil {
		go c.hosts[leader].close()
	}
	return err
}

func (c *dragonboatCluster) stop() {
	for _, h := range c.hosts {
		h.close()
	}
}

// dragonboatTimeout limits a call. The library requires a deadline.
const dragonboatTimeout = 10 * time.Second

// put proposes again after a second, because some proposals get no answer when there are many callers.
func (h dragonboatHost) put(ctx context.Context, key string, value []byte) error {
	for began := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, err := h.host.SyncPropose(attempt, h.host.GetNoOPSession(shard), encodePut(key, value))
		cancel()
		if !errors.Is(err, dragonboat.ErrTimeout) || ctx.Err() != nil || time.Since(began) > dragonboatTimeout {
			return err
		}
	}
}

func (h dragonboatHost) get(ctx context.Context, key string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, dragonboatTimeout)
	defer cancel()
	found, err := h.host.SyncRead(ctx, shard, key)
	value, _ := found.([]byte)
	return value, err
}

func (h dragonboatHost) watch(_ context.Context, key string, seen func([]byte)) error {
	h.state.watch(key, seen)
	return nil
}

type dragonboatMachine struct{ state *mapState }

func (m dragonboatMachine) Update(e statemachine.Entry) (statemachine.Result, error) {
	m.state.apply(e.Cmd)
	return statemachine.Result{}, nil
}

func (m dragonboatMachine) Lookup(key any) (any, error) { return m.state.get(key.(string)), nil }

func (dragonboatMachine) SaveSnapshot(io.Writer, statemachine.ISnapshotFileCollection, <-chan struct{}) error {
	return errors.ErrUnsupported
}

func (dragonboatMachine) RecoverFromSnapshot(io.Reader, []statemachine.SnapshotFile, <-chan struct{}) error {
	return errors.ErrUnsupported
}

func (dragonboatMachine) Close() error { return nil }
