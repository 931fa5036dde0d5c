package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// hashicorpMember is also its only client. The library forwards nothing, so calls fail at a follower.
type hashicorpMember struct {
	raft  *raft.Raft
	state *mapState
}

func joinHashicorp(_ context.Context, l layout) (member, error) {
	var group raft.Configuration
	for i, address := range l.Peers {
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(memberName(i)), Address: raft.ServerAddress(address)})
	}
	transport, err := raft.NewTCPTransportWithLogger(l.Peers[l.Number], nil, 3, 10*time.Second, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = group.Servers[l.Number].ID, hclog.NewNullLogger()
	cfg.BatchApplyCh = true // the default is slower under load
	cfg.SnapshotThreshold, cfg.SnapshotInterval = 1<<40, time.Hour
	store, err := raftboltdb.NewBoltStore(filepath.Join(l.Dir, memberName(l.Number)))
	if err != nil {
		return nil, err
	}
	logs, err := raft.NewLogCache(512, store) // as in Consul and Nomad
	if err != nil {
		return nil, err
	}
	snapshots, state := raft.NewDiscardSnapshotStore(), newMapState()
	if err := raft.BootstrapCluster(cfg, logs, store, snapshots, transport, group); err != nil {
		return nil, err
	}
	r, err := raft.NewRaft(cfg, hashicorpMachine{state}, logs, store, snapshots, transport)
	return hashicorpMember{r, state}, err
}

func (m hashicorpMember) client(context.Context) (client, error) { return m, nil }

func (m hashicorpMember) leads(context.Context) (bool, error) {
	return m.raft.State() == raft.Leader, nil
}

func (m hashicorpMember) put(_ context.Context, key string, value []byte) error {
	return m.raft.Apply(encodePut(key, value), 10*time.Second).Error()
}

func (m hashicorpMember) get(_ context.Context, key string) ([]byte, error) {
	err := m.raft.VerifyLeader().Error()
	return m.state.get(key), err
}

func (m hashicorpMember) watch(_ context.Context, key string, seen func([]byte)) error {
	m.state.watch(key, seen)
	return nil
}

type hashicorpMachine struct{ state *mapState }

func (m hashicorpMachine) Apply(l *raft.Log) any {
	m.state.apply(l.Data)
	return nil
}

func (hashicorpMachine) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (hashicorpMachine) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
