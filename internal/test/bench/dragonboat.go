package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"
)

const shard = 1

// dragonboatHost is a member, and its client.
type dragonboatHost struct {
	host    *dragonboat.NodeHost
	state   *mapState
	replica uint64
}

// joinDragonboat uses the timers of the library's examples.
func joinDragonboat(_ context.Context, l layout) (member, error) {
	for _, name := range []string{
		"raft", "rsm", "transport", "dragonboat", "logdb", "raftpb", "config",
		"settings", "pebblekv", "registry", "server", "utils",
	} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	targets := map[uint64]dragonboat.Target{}
	for i, address := range l.Peers {
		targets[uint64(i+1)] = address
	}
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir:    filepath.Join(l.Dir, memberName(l.Number)),
		RTTMillisecond: 200,
		RaftAddress:    l.Peers[l.Number],
	})
	if err != nil {
		return nil, err
	}
	h := dragonboatHost{host, newMapState(), uint64(l.Number + 1)}
	create := func(uint64, uint64) statemachine.IStateMachine { return dragonboatMachine{h.state} }
	cfg := config.Config{ReplicaID: h.replica, ShardID: shard, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true}
	return h, host.StartReplica(targets, false, create, cfg)
}

func (h dragonboatHost) client(context.Context) (client, error) { return h, nil }

func (h dragonboatHost) leads(context.Context) (bool, error) {
	id, _, known, err := h.host.GetLeaderID(shard)
	return known && id == h.replica, err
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
