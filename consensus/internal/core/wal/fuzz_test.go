package wal

import (
	"bytes"
	"encoding/binary"
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/vfs"
)

// FuzzRecord: a record that reads clean is written again and reads the same.
func FuzzRecord(f *testing.F) {
	ents := []*raftpb.Entry{entry(2, 1, "hello"), entry(3, 2, ""), {Index: new(uint64(4)), Term: new(uint64(2)), Type: raftpb.EntryConfChangeV2.Enum(), Data: []byte{1}}}
	f.Add(appendRecord(nil, &hardState{3, 2, 1}, &marker{1, 1, []byte{8, 7}}, ents))
	f.Add(appendRecord(nil, nil, nil, ents[:1]))
	f.Add(appendRecord(nil, &hardState{1, 0, 1 << 40}, nil, nil))
	f.Add([]byte{hasEntries, 0xff, 0xff, 0xff, 0xff, 0x0f, 2})
	f.Add([]byte{hasMarker, 1, 1, 0xff, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var ok bool
		var r record
		var got []*raftpb.Entry
		hostile.Bounded(t, len(b), func() { r, got, ok = whole(b) })
		if !ok {
			return
		}
		again := rewritten(&r, got)
		r2, got2, ok := whole(again)
		require.True(t, ok)
		require.Equal(t, r.hard, r2.hard)
		require.True(t, bytes.Equal(r.mark.conf, r2.mark.conf))
		require.Equal(t, len(got), len(got2))
		require.Equal(t, again, rewritten(&r2, got2))
	})
}

func whole(b []byte) (r record, ents []*raftpb.Entry, ok bool) {
	if r, ok = parseRecord(b); !ok {
		return r, nil, false
	}
	for s := new(stored); r.entries.next(s); s = new(stored) {
		ents = append(ents, s.message())
	}
	return r, ents, r.entries.clean()
}

func rewritten(r *record, ents []*raftpb.Entry) []byte {
	var hard *hardState
	var mark *marker
	if r.has&hasHardState != 0 {
		hard = &r.hard
	}
	if r.has&hasMarker != 0 {
		mark = &r.mark
	}
	return appendRecord(nil, hard, mark, ents)
}

// bodyOf is a snapshot's body that takes more than one chunk.
var bodyOf = bytes.Repeat([]byte("state of the machine. "), 4<<10)

// written is a log of several segments with a snapshot, as a process leaves it.
func written(t testing.TB) (Options, []*raftpb.Entry) {
	o := Options{FS: vfs.NewMem(), Dir: "d", RaftID: 5, SegmentBytes: 4 << 10}
	l, err := Create(o, &raftpb.ConfState{Voters: []uint64{5}})
	require.NoError(t, err)
	var all []*raftpb.Entry
	for i := uint64(2); i < 60; i++ {
		e := entry(i, 1+i/20, string(bytes.Repeat([]byte{byte(i)}, 200)))
		require.NoError(t, l.Append(&raftpb.HardState{Term: e.Term, Vote: new(uint64(5)), Commit: new(i - 1)}, []*raftpb.Entry{e}, true))
		all = append(all, e)
		if i == 30 {
			require.NoError(t, l.SaveSnapshot(i-1, &raftpb.ConfState{Voters: []uint64{5}}, func(w io.Writer) error {
				_, err := w.Write(bodyOf)
				return err
			}))
		}
	}
	require.NoError(t, l.Close())
	return o, all
}

// FuzzDamagedLog: whatever happens to the bytes of the files, a log either does not
// open, or has what was written; a tail may be missing, because a torn last frame looks
// so, and nothing is invented. The input is a list of changes: which file, where, how.
func FuzzDamagedLog(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{0, 0, 0, 1})       // magic of the first file
	f.Add([]byte{1, 0, 16, 0xff})   // a length in a head
	f.Add([]byte{2, 0x10, 0, 0x80}) // a payload
	f.Add([]byte{9, 0x0f, 0xf0, 0}) // cut a file
	f.Add(bytes.Repeat([]byte{3, 2, 0, 7}, 9))
	f.Fuzz(func(t *testing.T, changes []byte) {
		o, all := written(t)
		names, err := o.FS.List(o.Dir)
		require.NoError(t, err)
		for ; len(changes) >= 4; changes = changes[4:] {
			damage(t, o, names[int(changes[0])%len(names)], int(binary.BigEndian.Uint16(changes[1:])), changes[3])
		}
		l, err := Open(o)
		if err != nil {
			return
		}
		defer l.Close()
		if first, err := l.FirstIndex(); err == nil {
			last, err := l.LastIndex()
			require.NoError(t, err)
			if last >= first {
				got, err := l.Entries(first, last+1, 1<<30)
				if err == nil {
					for _, e := range got {
						require.Equal(t, all[e.GetIndex()-2].GetData(), e.GetData(), "entry %d is not what was written", e.GetIndex())
						require.Equal(t, all[e.GetIndex()-2].GetTerm(), e.GetTerm())
					}
				}
			}
		}
		_, s, err := l.OpenSnapshot()
		if err != nil {
			return
		}
		defer s.Close()
		if body, err := io.ReadAll(s); err == nil && len(body) > 0 {
			require.Equal(t, bodyOf, body, "a snapshot is whole or refused")
		}
	})
}

// damage flips bits of a byte, or cuts the file there where flip is 0.
func damage(t *testing.T, o Options, name string, at int, flip byte) {
	path := filepath.Join(o.Dir, name)
	b, err := vfs.ReadFile(o.FS, path)
	if err != nil || len(b) == 0 {
		return
	}
	at %= len(b)
	if b = bytes.Clone(b); flip == 0 {
		b = b[:at]
	} else {
		b[at] ^= flip
	}
	require.NoError(t, vfs.WriteFile(o.FS, path, b))
}
