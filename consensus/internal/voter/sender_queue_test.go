package voter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/config"
)

// idlePeer returns a voter and its only peer. No goroutine drains their queues.
func idlePeer() (*Voter, *peer) {
	v := &Voter{id: 1, pace: config.LAN, peers: newPeers()}
	p := v.newPeer(2, "b")
	v.peers.byID[p.id] = p
	return v, p
}

func messageFor(p *peer, kind raftpb.MessageType, term, index uint64) *raftpb.Message {
	return &raftpb.Message{Type: new(kind), To: new(p.id), Term: new(term), Index: new(index)}
}

func TestAppendsHeartbeatsAndSnapshotsHaveSeparateQueues(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	app, beat, snap := messageFor(p, raftpb.MsgApp, 1, 1), messageFor(p, raftpb.MsgHeartbeat, 1, 0), messageFor(p, raftpb.MsgSnap, 1, 0)
	v.send(app, beat, snap)
	require.Equal(t, []*raftpb.Message{app}, p.log.take())
	require.Equal(t, []*raftpb.Message{beat}, p.ctl.take())
	require.Same(t, snap, p.bulk.take())
}

func TestASilentVoterSendsNothingAndReportsItsSnapshot(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	v.quiet.Store(true)
	v.send(messageFor(p, raftpb.MsgApp, 1, 1), messageFor(p, raftpb.MsgHeartbeat, 1, 0), messageFor(p, raftpb.MsgSnap, 1, 0))
	require.Empty(t, p.log.take())
	require.Empty(t, p.ctl.take())
	require.Nil(t, p.bulk.take())
	require.Len(t, v.orders.Take(), 1, "reports for Raft")
}

func TestAnAppendBeyondTheQueueLimitIsDroppedAndReported(t *testing.T) {
	t.Parallel()
	v, p := idlePeer()
	for i := range uint64(maxLog + 1) {
		v.send(messageFor(p, raftpb.MsgApp, 1, i))
	}
	require.Equal(t, maxLog, len(p.log.take()))
	require.Len(t, v.orders.Take(), 1, "reports for Raft")
}

func TestOnlyRedundantMessagesAreMerged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first *raftpb.Message
		left  int
	}{
		"empty append":                   {&raftpb.Message{Type: new(raftpb.MsgApp), Term: new(uint64(2))}, 1},
		"append with entries":            {&raftpb.Message{Type: new(raftpb.MsgApp), Term: new(uint64(2)), Entries: []*raftpb.Entry{{}}}, 2},
		"append of an earlier term":      {&raftpb.Message{Type: new(raftpb.MsgApp), Term: new(uint64(1))}, 2},
		"acknowledgement":                {&raftpb.Message{Type: new(raftpb.MsgAppResp), Term: new(uint64(2))}, 1},
		"acknowledgement of an old term": {&raftpb.Message{Type: new(raftpb.MsgAppResp), Term: new(uint64(1))}, 2},
		"rejection":                      {&raftpb.Message{Type: new(raftpb.MsgAppResp), Term: new(uint64(2)), Reject: new(true)}, 2},
	} {
		_, p := idlePeer()
		last := messageFor(p, c.first.GetType(), 2, 9)
		left := p.log.thin([]*raftpb.Message{c.first, last})
		require.Len(t, left, c.left, name)
		require.Same(t, last, left[c.left-1], name)
	}
}

func TestAnAcknowledgementIsRepeatedOnlyAfterATick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, p := idlePeer()
		sent := func() bool { return len(p.log.thin([]*raftpb.Message{messageFor(p, raftpb.MsgAppResp, 1, 5)})) == 1 }
		require.True(t, sent())
		require.False(t, sent())
		time.Sleep(v.pace.Tick)
		require.True(t, sent())
	})
}
