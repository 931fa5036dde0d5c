package voter_test

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Who receives a snapshot runs on a goroutine of the Transport. If the log were closed
// under it, its next sync would be one of a file that is not there any more: a panic that
// nothing contains.
func TestTheLogIsNotClosedUnderASnapshotThatComesIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		n := c.Leader()
		v := n.Replica()
		require.True(t, v.Receiver().Enter(t.Context(), v.Ctx().Done(), func() {}))
		closed := make(chan error, 1)
		go func() { closed <- n.Engine.Close() }()
		synctest.Wait()
		require.Empty(t, closed, "the log is closed while a snapshot is written to it")
		v.Receiver().Leave()
		require.NoError(t, <-closed)
		require.False(t, v.Receiver().Enter(t.Context(), v.Ctx().Done(), func() {}), "nobody begins after that")
	})
}

// Refused at once, and not by the checksum of the whole when all the others have come too.
func TestABadChunkIsRefusedByItsOwnChecksum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		lead := c.Leader()
		late := c.Others(lead)[0]
		from, to := lead.Replica(), late.Replica()
		meta := &raftpb.SnapshotMetadata{Index: new(uint64(1 << 20)), Term: new(from.View().Load().Term()), ConfState: from.Conf().Load()}
		order := &raftpb.Message{
			Type: new(raftpb.MsgSnap), From: new(from.ID()), To: new(to.ID()), Term: meta.Term, Snapshot: &raftpb.Snapshot{Metadata: meta},
		}
		for _, flip := range []byte{1, 0} {
			ctx, cancel := enginetest.Within(10 * time.Second)
			defer cancel()
			st, err := lead.Config.Transport.Open(ctx, late.Config.Name, transport.ClassBulk)
			require.NoError(t, err)
			defer st.Cancel()
			over, err := from.OfferSnapshot(st, order, &wal.Offer{Meta: meta, Bytes: 1 << 20})
			require.NoError(t, err)
			require.False(t, over)
			data := make([]byte, voter.CarryChunk)
			chunk := binary.BigEndian.AppendUint32(binary.AppendUvarint(nil, 0), crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))^uint32(flip))
			require.NoError(t, st.WriteFrames(wire.AppendFrame(nil, protocol.FrameChunk, append(chunk, data...))))
			require.NoError(t, st.SetReadDeadline(time.Now().Add(time.Second)))
			typ, done, err := st.ReadFrame()
			if flip == 0 {
				require.ErrorIs(t, err, os.ErrDeadlineExceeded, "it waits for the next")
				continue
			}
			require.NoError(t, err)
			require.Equal(t, protocol.FrameDone, typ)
			require.Equal(t, []byte{0}, done)
		}
	})
}
