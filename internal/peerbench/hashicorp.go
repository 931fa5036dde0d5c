package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// hashicorpCluster is also its only client. The library forwards nothing, so calls go to the leader.
type hashicorpCluster struct {
	processes  // none
	transports []*raft.NetworkTransport
	stores     []*raftboltdb.BoltStore
	rafts      []*raft.Raft
	states     []*mapState
	last       atomic.Int32 // the member that led most recently
}

func startHashicorp(_ context.Context, dir string, _ bool) (cluster, error) {
	c := &hashicorpCluster{}
	var group raft.Configuration
	for i := range members {
		t, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 3, 10*time.Second, hclog.NewNullLogger())
		if err != nil {
			return c, err
		}
		c.transports = append(c.transports, t)
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(memberName(i)), Address: t.LocalAddr()})
	}
	for i := range members {
		if err := c.startMember(i, dir, group); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c *hashicorpCluster) startMember(i int, dir string, group raft.Configuration) error {
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = group.Servers[i].ID, hclog.NewNullLogger()
	cfg.BatchApplyCh = true // the default is slower under load
	cfg.SnapshotThreshold, cfg.SnapshotInterval = 1<<40, time.Hour
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, memberName(i)))
	if err != nil {
		return err
	}
	c.stores = append(c.stores, store)
	logs, err := raft.NewLogCache(512, store) // as in Consul and Nomad
	if err != nil {
		return err
	}
	snapshots, state := raft.NewDiscardSnapshotStore(), newMapState()
	if err := raft.BootstrapCluster(cfg, logs, store, snapshots, c.transports[i], group); err != nil {
		return err
	}
	r, err := raft.NewRaft(cfg, hashicorpMachine{state}, logs, store, snapshots, c.transports[i])
	if err == nil {
		c.rafts, c.states = append(c.rafts, r), append(c.states, state)
	}
	return err
}

func (c *hashicorpCluster) leader() (int, error) {
	if i := c.last.Load(); c.rafts[i].State() == raft.Leader {
		return int(i), nil
	}
	for i, r := range c.rafts {
		if r.State() == raft.Leader {
			c.last.Store(int32(i))
			return i, nil
		}
	}
	return 0, errors.New("no member leads")
}

func (c *hashicorpCluster) client(context.Context, int) (client, error) { return c, nil }

func (c *hashicorpCluster) leadAtFirst(context.Context) error { return nil }

// killLeader shuts the member down, which does not transfer the leadership.
func (c *hashicorpCluster) killLeader(context.Context) error {
	i, err := c.leader()
	if err != nil {
		return err
	}
	c.rafts[i].Shutdown()
	return c.transports[i].Close()
}

// stop ignores errors, because the data is deleted.
func (c *hashicorpCluster) stop() {
	for _, r := range c.rafts {
		_ = r.Shutdown().Error()
	}
	for _, t := range c.transports {
		_ = t.Close()
	}
	for _, s := range c.stores {
		_ = s.Close()
	}
}

func (c *hashicorpCluster) put(_ context.Context, key string, value []byte) error {
	i, err := c.leader()
	if err != nil {
		return err
	}
	return c.rafts[i].Apply(encodePut(key, value), 10*time.Second).Error()
}

func (c *hashicorpCluster) get(_ context.Context, key string) ([]byte, error) {
	i, err := c.leader()
	if err == nil {
		err = c.rafts[i].VerifyLeader().Error()
	}
	return c.states[i].get(key), err
}

func (c *hashicorpCluster) watch(_ context.Context, key string, seen func([]byte)) error {
	i, err := c.leader()
	c.states[(i+1)%members].watch(key, seen)
	return err
}

type hashicorpMachine struct{ state *mapState }

func (m hashicorpMachine) Apply(l *raft.Log) any {
	m.state.apply(l.Data)
	return nil
}

func (hashicorpMachine) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (hashicorpMachine) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
