package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
)

// FuzzChange: a change of the voters that decodes is written again as the same change;
// all others are refused before raft or the machine sees them.
func FuzzChange(f *testing.F) {
	for _, cc := range []*raftpb.ConfChangeV2{
		change(named(7, four), learner(4)),
		change(named(9), vote(4), learner(3)),
		change(named(10), remove(3)),
		{},
	} {
		b, err := proto.Marshal(cc)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e := &raftpb.Entry{Index: new(uint64(9)), Type: raftpb.EntryConfChangeV2.Enum(), Data: b}
		var got *command.SeatChange
		var err error
		hostile.Bounded(t, len(b), func() { _, got, err = decodeChange(e) })
		if err != nil {
			return
		}
		again, err := proto.Marshal(NewChange(got.Steps, got.SeatRecord))
		require.NoError(t, err)
		_, same, err := decodeChange(&raftpb.Entry{Index: new(uint64(9)), Type: raftpb.EntryConfChangeV2.Enum(), Data: again})
		require.NoError(t, err)
		require.Equal(t, got, same)
		require.NotPanics(t, func() { _ = machine.New().Judge(got) })
	})
}

// FuzzTimers: what the goroutine that applies tells the loop comes back whole.
func FuzzTimers(f *testing.F) {
	f.Add((&timers{1, never, 3, 2}).encode())
	f.Add([]byte("short"))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, verdicts, ok := decodeTimers(b)
		require.Equal(t, len(b) >= 25, ok)
		if ok {
			require.Equal(t, b, append(got.encode(), verdicts...))
		}
	})
}
