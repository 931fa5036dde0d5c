package voter_test

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
)

// A standby that reads asks the leader for a round, and the answer may be due when it has lost its seat.
func TestALateMessageToWhoHasLeftBeginsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		c.Leader()
		v := c.Nodes[0].Replica()
		late := &raftpb.Message{Type: raftpb.MsgReadIndexResp.Enum(), To: new(uint64(77))}
		for _, conf := range []*raftpb.ConfState{{Voters: []uint64{v.ID()}, Learners: []uint64{77}}, {Voters: []uint64{v.ID()}}} {
			v.Peers().Seated([]command.Seat{{ID: 77, Name: "b"}})
			v.Order(func() { v.Regroup(conf); v.Send(late) })
			synctest.Wait()
			require.Equal(t, len(conf.Learners), len(v.Peers().ByID()))
		}
	})
}

// While a replica writes its last snapshot the others knock twenty times a second.
func TestAReplicaThatEndsBlamesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := enginetest.New(t, 3, func(i int, cfg *config.Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
		})
		defer c.Stop()
		c.Leader()
		synctest.Wait()
		log.Reset() // it has told who leads
		require.NoError(t, c.Nodes[0].Engine.Close())
		time.Sleep(2 * time.Second)
		require.Empty(t, log.String())
	})
}
