package consensus

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/wal"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Who receives a snapshot runs on a goroutine of the Transport. If the log were closed
// under it, its next sync would be one of a file that is not there any more: a panic that
// nothing contains.
func TestTheLogIsNotClosedUnderASnapshotThatComesIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		n := c.leader()
		v := n.replica()
		require.True(t, v.receiver.enter(t.Context(), v.ctx.Done(), func() {}))
		closed := make(chan error, 1)
		go func() { closed <- n.engine.Close() }()
		synctest.Wait()
		require.Empty(t, closed, "the log is closed while a snapshot is written to it")
		v.receiver.leave()
		require.NoError(t, <-closed)
		require.False(t, v.receiver.enter(t.Context(), v.ctx.Done(), func() {}), "nobody begins after that")
	})
}

// Refused at once, and not by the checksum of the whole when all the others have come too.
func TestABadChunkIsRefusedByItsOwnChecksum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		lead := c.leader()
		late := c.others(lead)[0]
		from, to := lead.replica(), late.replica()
		meta := &raftpb.SnapshotMetadata{Index: new(uint64(1 << 20)), Term: new(from.view.Load().term), ConfState: from.conf.Load()}
		order := &raftpb.Message{
			Type: new(raftpb.MsgSnap), From: new(from.ID()), To: new(to.ID()), Term: meta.Term, Snapshot: &raftpb.Snapshot{Metadata: meta},
		}
		for _, flip := range []byte{1, 0} {
			ctx, cancel := within(10 * time.Second)
			defer cancel()
			st, err := lead.cfg.Transport.Open(ctx, late.cfg.Name, transport.ClassBulk)
			require.NoError(t, err)
			defer st.Cancel()
			carried := &transfer{voter: from, order: order, offer: &wal.Offer{Meta: meta, Bytes: 1 << 20}}
			over, err := carried.greet(st)
			require.NoError(t, err)
			require.False(t, over)
			data := make([]byte, carryChunk)
			chunk := binary.BigEndian.AppendUint32(binary.AppendUvarint(nil, 0), crc32.Checksum(data, castagnoli)^uint32(flip))
			require.NoError(t, st.WriteFrames(wire.AppendFrame(nil, frameChunk, append(chunk, data...))))
			require.NoError(t, st.SetReadDeadline(time.Now().Add(time.Second)))
			typ, done, err := st.ReadFrame()
			if flip == 0 {
				require.ErrorIs(t, err, os.ErrDeadlineExceeded, "it waits for the next")
				continue
			}
			require.NoError(t, err)
			require.Equal(t, frameDone, typ)
			require.Equal(t, []byte{0}, done)
		}
	})
}
