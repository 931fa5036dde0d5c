package voter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

func TestTheHeraldKeepsNothingButTheLastNotice(t *testing.T) {
	after := func(index uint64, entries int) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Index: new(index), Entries: make([]*raftpb.Entry, entries)}
	}
	var h herald
	now := time.Now()
	kept := func(m *raftpb.Message) bool { return len(h.sift([]*raftpb.Message{m}, true, now)) == 0 }
	require.False(t, kept(after(4, 2)))
	require.False(t, kept(after(3, 0)), "a probe")
	require.True(t, kept(after(6, 0)))
	require.False(t, kept(after(6, 1)))
	require.Empty(t, h.release(now.Add(time.Hour)), "the entry has said as much")

	require.True(t, kept(after(7, 0)))
	due, last := now.Add(linger), after(7, 0)
	now = now.Add(linger / 2)
	require.True(t, kept(last))
	require.Equal(t, due, h.next(now.Add(time.Hour)), "a second one puts nothing off")
	require.Empty(t, h.release(now))
	require.Same(t, last, h.reset(now)[0])
}
