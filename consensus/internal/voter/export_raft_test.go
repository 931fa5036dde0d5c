package voter

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/wire"
)

// IsSilent reports whether the voter has stopped sending because of its disk.
func (v *Voter) IsSilent() bool { return v.quiet.Load() }

// Ticks returns how many ticks the loop has counted.
func (v *Voter) Ticks() uint64 {
	ticks := make(chan uint64, 1)
	v.order(func() { ticks <- v.loop.ticks })
	return <-ticks
}

// RaftFrames returns the start of a Raft stream from this voter that carries m.
func (v *Voter) RaftFrames(m *raftpb.Message) ([]byte, error) {
	body, err := proto.Marshal(m)
	return wire.AppendFrame(wire.AppendFrame(nil, frameRaftHello, v.hello()), frameRaft, body), err
}
