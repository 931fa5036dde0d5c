package voter_test

import (
	"errors"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
)

func TestALeaderWithAStalledDiskTransfersAndGoesSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace := config.LAN
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Pace = pace })
		defer c.Stop()
		lead := c.Leader()
		require.NoError(t, lead.Put(t.Context(), "k", "1"))
		time.Sleep(time.Second)
		other, term := c.Others(lead)[0], lead.Engine.Status().Term

		var writer sync.WaitGroup
		defer writer.Wait()
		hung := make(chan struct{})
		defer close(hung)
		lead.FS.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				<-hung
			}
			return nil
		})
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		writer.Go(func() { _ = lead.Put(ctx, "k", "2") }) // only its sync matters

		time.Sleep(pace.DiskStall + pace.ElectionTimeout()/2)
		require.Greater(t, other.Engine.Status().Term, term, "no transfer")
		time.Sleep(pace.ElectionTimeout())
		require.True(t, lead.Replica().IsSilent())
	})
}

func TestTicksMissedInAPauseAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
		defer c.Stop()
		v := c.Leader().Replica()
		before := v.Ticks()
		v.Order(func() { time.Sleep(5 * time.Second) })
		time.Sleep(5*time.Second + config.LAN.Tick)
		require.Less(t, v.Ticks()-before, uint64(config.LAN.Election))
	})
}

func TestARaftStreamEndsAtAMessageThatItMayNotCarry(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		lead := c.Leader()
		time.Sleep(time.Second)
		from, to := c.Others(lead)[0], c.Others(lead)[1]
		carries := func(kind raftpb.MessageType, sender *enginetest.Node) bool {
			frames, err := from.Replica().RaftFrames(&raftpb.Message{Type: new(kind), From: new(sender.Replica().ID()), To: new(to.Replica().ID())})
			require.NoError(t, err)
			st, err := from.Config.Transport.Open(t.Context(), to.Config.Name, transport.ClassRaftLog)
			require.NoError(t, err)
			defer st.Cancel()
			require.NoError(t, st.WriteFrames(frames))
			require.NoError(t, st.SetReadDeadline(time.Now().Add(time.Second)))
			_, _, err = st.ReadFrame()
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
		require.False(t, carries(raftpb.MsgAppResp, lead), "another sender")
		for _, kind := range []raftpb.MessageType{raftpb.MsgSnap, raftpb.MsgProp, raftpb.MsgTransferLeader} {
			require.False(t, carries(kind, from), kind)
		}
		require.True(t, carries(raftpb.MsgAppResp, from))
	})
}
