package replica

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

func TestTheBufferOfAProposalIsReusedOnlyIfRaftHasCopiedIt(t *testing.T) {
	for _, copied := range []bool{false, true} {
		var c composer
		buffer := c.buffer.Take()
		first, _ := c.compose(command.Stamp{}, [][]byte{[]byte("first")}, nil)
		c.lend(first)

		appended := first[0].GetData()
		if copied {
			appended = bytes.Clone(appended)
		}
		c.reclaim([]*raftpb.Entry{{Data: appended}})

		second, _ := c.compose(command.Stamp{}, [][]byte{[]byte("other")}, nil)
		require.Contains(t, string(appended), "first")
		require.Equal(t, copied, &first[0].GetData()[0] == &second[0].GetData()[0])
		runtime.KeepAlive(buffer)
	}
}
