package machine

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// FuzzApply feeds a machine arbitrary entries, commands and queries. Nothing panics;
// after each entry the invariants hold and a second machine agrees; a snapshot
// restores to the same state. A refused entry changes nothing.
//
// The input is a list of byte strings: an even first byte makes one a whole entry,
// an odd one a command, with the time since the one before it in front.
func FuzzApply(f *testing.F) {
	testsize.Medium(f)
	for _, seed := range recordedLogs(f) {
		f.Add(seed)
	}
	for _, seed := range drawnLogs() {
		f.Add(seed)
	}
	f.Add(chunks([][]byte{{0, 1, 1, 1, 1, 1, 0}, []byte("\x00garbage")}))
	f.Fuzz(func(t *testing.T, input []byte) {
		m, twin := New(), New()
		term := uint64(1)
		k := codec.Reader(input, 0)
		for step := 0; k.Remaining() > 0 && k.Err == nil; step++ {
			var chunk []byte
			k.Bytes(&chunk)
			entry, raw := fuzzedEntry(m, chunk, &term)
			var before uint64
			if raw {
				before = m.Digest()
			}
			_, err := applyUnderView(t, m, m.applied+1, term, entry)
			_, err2 := twin.Apply(twin.applied+1, term, entry)
			require.Equal(t, err, err2)
			if raw && err != nil {
				require.Equal(t, before, m.Digest(), "a refused entry changed the state")
			}
			require.NoError(t, m.Check())
			require.Equal(t, m.Hash(), twin.Hash())
			var q command.Query
			if command.Decode(chunk, &q) == nil {
				require.Equal(t, withoutTurns(m, &q), withoutTurns(twin, &q))
			}
			if step%8 == 7 || k.Remaining() == 0 {
				twin = New()
				require.NoError(t, twin.Restore(m.Encode()))
				require.Equal(t, m.Digest(), twin.Digest())
			}
		}
	})
}

func fuzzedEntry(m *Machine, chunk []byte, term *uint64) (entry []byte, raw bool) {
	if len(chunk) == 0 || chunk[0]%2 == 0 {
		return chunk[min(1, len(chunk)):], true
	}
	*term += uint64(chunk[0] >> 7)
	c := codec.Reader(chunk[1:], 0)
	var passed uint64
	c.Uint64(&passed)
	clock := table.Later(m.clock, passed)
	return command.AppendEntry(nil, command.Stamp{Clock: clock, Wall: int64(clock)}, [][]byte{c.Rest()}), false
}

// recordedLogs are the entries of the scripts, most of them played at the newest cluster version.
func recordedLogs(f testing.TB) (logs [][]byte) {
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(f, err)
	for i, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(f, err)
		s := newScript(f)
		s.play(fmt.Sprintf("version %d\n%s", startVersion(uint64(i)), text))
		var all [][]byte
		clock := uint64(0)
		for _, entry := range s.log {
			stamp, cmds, err := command.DecodeEntry(entry)
			require.NoError(f, err)
			c := codec.Writer([]byte{1}, 0)
			passed := stamp.Clock - clock
			clock = stamp.Clock
			c.Uint64(&passed)
			all = append(all, append(c.Written(), cmds[0]...))
		}
		logs = append(logs, chunks(all))
	}
	return logs
}

// drawnLogs are the beginnings of random histories, which use the fields that no script does.
func drawnLogs() (logs [][]byte) {
	for seed := range uint64(12) {
		g := newSwarm(seed)
		g.play(uint64(startVersion(seed)))
		var all [][]byte
		for _, entry := range g.log[:min(40, len(g.log))] {
			all = append(all, append([]byte{0}, entry...))
		}
		logs = append(logs, chunks(all))
	}
	return logs
}

func chunks(all [][]byte) []byte {
	k := codec.Coder{}
	for i := range all {
		k.Bytes(&all[i])
	}
	return k.Written()
}

// FuzzRestore restores arbitrary bytes: an error, or a state that holds the
// invariants and has one encoding.
func FuzzRestore(f *testing.F) {
	testsize.Medium(f)
	l := newLoad(f)
	hold(l, 5)
	f.Add(l.m.Encode())
	f.Add(New().Encode())
	for _, state := range scripted(f) {
		f.Add(state)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m := New()
		fresh := m.Digest()
		var err error
		hostile.Bounded(t, len(b), func() { err = m.Restore(b) })
		_, loadErr := Load(bytes.NewReader(b), int64(len(b)))
		require.Equal(t, err, loadErr)
		if err != nil {
			require.Equal(t, fresh, m.Digest(), "a refused snapshot changed the state")
			return
		}
		require.NoError(t, m.Check())
		again := New()
		require.NoError(t, again.Restore(m.Encode()))
		require.Equal(t, m.Digest(), again.Digest())
	})
}
