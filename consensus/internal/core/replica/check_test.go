package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestNoTypeOfMessageEndsAReplicaByItsTerm(t *testing.T) {
	testsize.Medium(t)
	for number := range raftpb.MessageType_name {
		for term := range uint64(4) { // none, an old one, the present one, the next
			for _, to := range []uint64{1, 2} {
				c := newCluster(t, 3)
				c.elect(1)
				m := &raftpb.Message{Type: raftpb.MessageType(number).Enum(), From: new(uint64(3)), To: new(to), Term: new(term), Entries: []*raftpb.Entry{{}}}
				_ = c.nodes[to].Step(m)
				require.NoError(t, c.nodes[to].Err(), "%v", m)
			}
		}
	}
}
