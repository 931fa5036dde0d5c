package consensus

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/transport"
)

// Protocol 29: a directory that was rolled back or copied does not speak for its raft
// id once a later start has, and no other name does.
func TestARaftIdIsSpokenForByTheLatestStartOfOneName(t *testing.T) {
	p := newPeers()
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}))
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}), "its other connection")
	require.False(t, p.admit(7, transport.Peer{Name: "a", Boot: 4}), "an older start")
	require.False(t, p.admit(7, transport.Peer{Name: "b", Boot: 9}), "another node")
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 6}), "a restart")
	require.False(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}), "what the restart replaced")
	require.True(t, p.admit(8, transport.Peer{Name: "a", Boot: 1}), "ids are told apart")
}

// A standby that reads asks the leader for a round, and the answer may be due when it has lost its seat.
func TestALateMessageToWhoHasLeftBeginsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		c.leader()
		v := c.nodes[0].engine.replica()
		late := &raftpb.Message{Type: raftpb.MsgReadIndexResp.Enum(), To: new(uint64(77))}
		for _, conf := range []*raftpb.ConfState{{Voters: []uint64{v.id}, Learners: []uint64{77}}, {Voters: []uint64{v.id}}} {
			v.peers.seated([]machine.Seat{{ID: 77, Name: "b"}})
			v.order(func() { v.regroup(conf); v.send(late) })
			synctest.Wait()
			require.Equal(t, len(conf.Learners), len(v.peers.byID))
		}
	})
}

// While a replica writes its last snapshot the others knock twenty times a second.
func TestAReplicaThatEndsBlamesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := newCluster(t, 3, func(i int, cfg *Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
		})
		defer c.stop()
		c.leader()
		synctest.Wait()
		log.Reset() // it has told who leads
		require.NoError(t, c.nodes[0].engine.Close())
		time.Sleep(2 * time.Second)
		require.Empty(t, log.String())
	})
}
