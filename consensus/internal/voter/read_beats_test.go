package voter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// beatScene is a leader with ID 1, the voters 2 and 3, and the standby 4.
type beatScene struct {
	readBeats
	conf  raftpb.ConfState
	now   time.Time
	count byte
}

func newBeatScene() *beatScene {
	return &beatScene{conf: raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}, now: time.Now()}
}

// broadcast returns the members to which a heartbeat with this context goes at once.
func (s *beatScene) broadcast(context []byte) (to []uint64) {
	var msgs []*raftpb.Message
	for _, id := range []uint64{2, 3, 4} {
		msgs = append(msgs, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), To: &id, Context: context})
	}
	for _, m := range s.sift(msgs, s.now) {
		to = append(to, m.GetTo())
	}
	return to
}

// readRound begins a round that these members answer, in this order.
func (s *beatScene) readRound(answering ...uint64) (to []uint64) {
	s.count++
	to = s.broadcast([]byte{s.count})
	for _, id := range answering {
		s.hear(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &id, Context: []byte{s.count}}, &s.conf)
	}
	return to
}

func TestReadRoundsInQuickSuccessionGoToTheFirstQuorum(t *testing.T) {
	s, all := newBeatScene(), []uint64{2, 3, 4}
	require.Equal(t, all, s.readRound(4, 3, 2))
	require.Equal(t, []uint64{3}, s.readRound(3), "a standby confirms nothing")
	require.Equal(t, all, s.broadcast(nil), "an ordinary heartbeat never waits")
	s.now = s.now.Add(linger)
	require.Equal(t, all, s.readRound(3), "nor does a round after a pause")
	require.Empty(t, s.release(s.now.Add(time.Hour)))
}

func TestAReadRoundReachesTheOthersWhenTheQuickVoterFails(t *testing.T) {
	s := newBeatScene()
	s.readRound(3)
	due := s.now.Add(linger)
	s.now = s.now.Add(linger / 2)
	s.readRound(3)
	require.Equal(t, []uint64{3}, s.readRound())
	require.Empty(t, s.release(s.now))
	require.Equal(t, due, s.next(due.Add(time.Hour)))

	s.now = due
	late := s.release(s.now)
	require.Len(t, late, 2)
	require.Equal(t, []byte{s.count}, late[0].GetContext(), "the newest round")
	s.hear(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: late[0].To, Context: late[0].GetContext()}, &s.conf)
	require.Equal(t, []uint64{2}, s.readRound())
}

func TestReadRoundsOfAJointGroupGoToEverybody(t *testing.T) {
	s := newBeatScene()
	s.conf.VotersOutgoing = []uint64{1, 2, 4}
	s.readRound(3, 2, 4)
	require.Equal(t, []uint64{2, 3, 4}, s.readRound())
}
