package voter

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
)

func offered(t testing.TB) []byte {
	order, err := proto.Marshal(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(3)),
		Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(9)), Term: new(uint64(3)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}}}})
	require.NoError(t, err)
	b := append(binary.AppendUvarint(nil, uint64(len(order))), order...)
	return append(binary.AppendUvarint(b, 1000), make([]byte, 32)...)
}

// rewriteOffer reads the offer of a snapshot, behind hello and raft id, and writes it again.
func rewriteOffer(p *protocol.Parser) ([]byte, error) {
	m, o, err := readOffer(p)
	if err != nil {
		return nil, err
	}
	order, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	again := binary.AppendUvarint(nil, uint64(len(order)))
	again = append(again, order...)
	again = binary.AppendUvarint(again, uint64(o.Bytes))
	return append(again, o.Sum[:]...), err
}

// FuzzOffer: an offer that is read is written again and then reads the same, and it costs memory in
// proportion to its length.
func FuzzOffer(f *testing.F) {
	f.Add(offered(f))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		var err error
		hostile.Bounded(t, len(b), func() { again, err = rewriteOffer(&protocol.Parser{Rest: b}) })
		if err != nil {
			return
		}
		canonical, err := rewriteOffer(&protocol.Parser{Rest: again})
		require.NoError(t, err)
		require.Equal(t, again, canonical)
	})
}
