package wal

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// Whoever asks again and again is given every entry once and in order, from the disk and then from
// memory, and never waits for a read.
func TestEntriesAreReadAside(t *testing.T) {
	testsize.Medium(t)
	l := created(t, Options{Dir: t.TempDir(), RaftID: 7, TailBytes: 64 << 10, SegmentBytes: 1 << 20})
	defer l.Close()
	want := entries(2, 5000, 1, 2000)
	for i := 0; i < len(want); i += 100 {
		require.NoError(t, l.Append(nil, want[i:min(i+100, len(want))], true))
	}
	var reads []func()
	a := &Aside{Log: l, Run: func(read func()) { reads = append(reads, read) }}
	applying, err := a.Entries(2, 3, 1)
	require.NoError(t, err)
	require.Len(t, applying, 1, "who applies entries cannot do without")

	a.Settle(4900)
	var got []*raftpb.Entry
	rounds, empty := 0, 0
	for next := uint64(2); next <= 5000; next = uint64(len(got)) + 2 {
		some, err := a.Entries(next, 5001, 100_000)
		require.NoError(t, err)
		got = append(got, some...)
		if rounds++; len(some) == 0 {
			empty++
			require.Len(t, reads, 1)
		}
		for _, read := range reads {
			read()
		}
		reads = nil
	}
	require.Equal(t, want, got)
	require.Equal(t, 1, empty, "only the first read is waited for, of %d", rounds)

	for range partIdle + 1 {
		a.Settle(4900)
	}
	require.Empty(t, a.parts)
	none, err := a.Entries(2, 5001, 100_000)
	require.NoError(t, err)
	require.Empty(t, none)
	require.NoError(t, l.SaveSnapshot(4000, voters, nothing))
	require.NoError(t, l.Compact(4000))
	reads[0]()
	_, err = a.Entries(2, 5001, 100_000)
	require.ErrorIs(t, err, raft.ErrCompacted, "the follower needs the snapshot")
}
