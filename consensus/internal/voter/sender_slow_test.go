package voter

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

func TestEmptyAppendsDoNotFillTheQueueOfASlowPeer(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	const inFlight = 256
	for i := range uint64(inFlight) {
		full := messageFor(p, raftpb.MsgApp, 1, i)
		full.Entries = []*raftpb.Entry{{}}
		v.send(full)
		for range 10 {
			v.send(messageFor(p, raftpb.MsgApp, 1, i+1))
		}
	}
	require.Empty(t, v.orders.Take(), "Raft was told to send everything again")
	require.Len(t, p.log.take(), inFlight+1)
}

func TestTheQueueHoldsAllBytesThatRaftKeepsInFlight(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	entries := []*raftpb.Entry{{Data: make([]byte, 3<<20)}}
	for i := range uint64(11) { // the last one begins below 32 MiB
		m := messageFor(p, raftpb.MsgApp, 1, i)
		m.Entries = entries
		v.send(m)
	}
	require.Empty(t, v.orders.Take(), "Raft was told to send everything again")
}

func TestOnlyAppendsOfEarlierTermsAreOutdated(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	v.view.Store(&view{term: 2})
	current := []*raftpb.Message{messageFor(p, raftpb.MsgAppResp, 1, 1), messageFor(p, raftpb.MsgApp, 2, 1), messageFor(p, raftpb.MsgApp, 3, 1)}
	require.Equal(t, current, p.log.withoutOutdated(append([]*raftpb.Message{messageFor(p, raftpb.MsgApp, 1, 1)}, current...)))
}
