package main

import (
	"context"
	"encoding/gob"
	"errors"
	"io"
	"path/filepath"
	"time"

	"github.com/lni/dragonboat/v4"
	dragonclient "github.com/lni/dragonboat/v4/client"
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

	sessions *dragonboatSessions // nil unless layout.Complete is set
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
	hostConfig := config.NodeHostConfig{
		NodeHostDir:    filepath.Join(l.Dir, memberName(l.Number)),
		RTTMillisecond: 200,
		RaftAddress:    l.Peers[l.Number],
	}
	cfg := config.Config{ReplicaID: uint64(l.Number + 1), ShardID: shard, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true}
	var sessions *dragonboatSessions
	if l.Complete {
		file := hostConfig.NodeHostDir + ".pem"
		if err := writeCertificate(file); err != nil {
			return nil, err
		}
		hostConfig.MutualTLS, hostConfig.CAFile, hostConfig.CertFile, hostConfig.KeyFile = true, file, file, file
		cfg.SnapshotEntries, cfg.CompactionOverhead = 100_000, 10_000
		sessions = new(dragonboatSessions)
	}

	host, err := dragonboat.NewNodeHost(hostConfig)
	if err != nil {
		return nil, err
	}
	h := dragonboatHost{host, newMapState(), cfg.ReplicaID, sessions}
	create := func(uint64, uint64) statemachine.IStateMachine { return dragonboatMachine{h.state} }
	return h, host.StartReplica(targets, false, create, cfg)
}

func (h dragonboatHost) client(context.Context) (client, error) { return h, nil }

func (h dragonboatHost) leads(context.Context) (bool, error) {
	id, _, known, err := h.host.GetLeaderID(shard)
	return known && id == h.replica, err
}

// dragonboatTimeout limits a call. The library requires a deadline.
const dragonboatTimeout = 10 * time.Second

func (h dragonboatHost) put(ctx context.Context, key string, value []byte) error {
	if h.sessions == nil {
		return h.propose(ctx, h.host.GetNoOPSession(shard), key, value)
	}

	s, err := h.sessions.take(ctx, h.host)
	if err == nil {
		err = h.propose(ctx, s, key, value)
	}
	if err == nil {
		h.sessions.completed(s)
	}
	return err
}

func (h dragonboatHost) propose(ctx context.Context, s *dragonclient.Session, key string, value []byte) error {
	return untilAnswered(ctx, func(attempt context.Context) error {
		_, err := h.host.SyncPropose(attempt, s, encodePut(key, value))
		return err
	})
}

// untilAnswered proposes again after a second, because some proposals get no answer when there are many callers.
func untilAnswered(ctx context.Context, propose func(context.Context) error) error {
	for began := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := propose(attempt)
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

func (m dragonboatMachine) SaveSnapshot(w io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	m.state.mu.RLock()
	defer m.state.mu.RUnlock()
	return gob.NewEncoder(w).Encode(m.state.values)
}

func (m dragonboatMachine) RecoverFromSnapshot(r io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	m.state.mu.Lock()
	defer m.state.mu.Unlock()
	clear(m.state.values)
	return gob.NewDecoder(r).Decode(&m.state.values)
}

func (dragonboatMachine) Close() error { return nil }
