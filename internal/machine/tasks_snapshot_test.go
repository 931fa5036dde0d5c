package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// A damaged snapshot is refused, or it is a state that holds the invariants and goes
// on holding them whatever comes: no damage is met later, in the middle of an entry.
//
// Seen to fail: without the look for ids that were never minted, which mint would give again.
func TestADamagedSnapshotIsRefusedOrSound(t *testing.T) {
	testsize.Large(t)
	paths, err := filepath.Glob("testdata/*s_*.txt")
	require.NoError(t, err)
	sound, stride := 0, testsize.Pick(23, 1)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for k, state := range states(t, string(text)) {
			for i := k % stride; i < len(state); i += stride {
				hurt := append([]byte(nil), state...)
				hurt[i] ^= [...]byte{1, 2, 4, 0x80, 0xff}[i%5]
				if live(t, hurt) {
					sound++
				}
				live(t, state[:i])
			}
		}
	}
	t.Logf("%d damaged ones were sound", sound)
	require.NotZero(t, sound, "no damage got in: the second half is not tested")
}

// states are the snapshots after every eighth entry of a script.
func states(t *testing.T, text string) (all [][]byte) {
	s := newScript(t)
	s.play(text)
	m := New()
	for i, entry := range s.log {
		_, err := m.Apply(uint64(i+1), m.term, entry)
		require.NoError(t, err)
		if i%8 == 7 {
			all = append(all, m.Encode())
		}
	}
	return all
}

// live restores a snapshot and lets time, expiry and work come over it.
func live(t *testing.T, snapshot []byte) bool {
	m := New()
	if m.Restore(snapshot) != nil {
		return false
	}
	again := New()
	require.NoError(t, again.Restore(m.Encode()))
	require.Equal(t, m.Digest(), again.Digest())
	var cmds [][]byte
	for _, id := range table.SortedKeys(m.sessions.byID) {
		s := m.sessions.byID[id]
		for _, c := range []struct {
			op   command.Op
			body command.Message
		}{{command.OpWant, &command.Want{Queue: "jobs", N: 3}}, {command.OpSubmit, &command.Submit{Queue: "jobs", Tasks: []command.TaskSpec{{OrderKey: "a", Unique: "u"}}}}} {
			s.window = window{floor: command.Sequences(s.Boot) + 1}
			m.sessions.weigh(s)
			cmds = append(cmds, command.Encode(&command.Cmd{Session: id, Seq: command.Sequences(s.Boot) + uint64(len(cmds)+1), Op: c.op, Body: command.Encode(c.body)}))
		}
	}
	cmds = append(cmds,
		command.Encode(&command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: 1})}),
		command.Encode(&command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 10, Node: "a", Boot: 1, Nonce: 77})}),
		command.Encode(&command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: 100})}))
	_, err := m.Apply(m.applied+1, m.term, command.AppendEntry(nil, command.Stamp{Clock: table.Later(m.clock, 1<<40)}, cmds))
	require.NoError(t, err)
	require.NoError(t, m.Check())
	return true
}

// Nothing is applied while a snapshot is encoded, and to make room again and again took two thirds of that time.
func TestALargeSnapshotIsWrittenIntoOneBuffer(t *testing.T) {
	testsize.Medium(t)
	d := newDesk(t)
	for i := range 100 {
		d.do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint("k", i), Value: make([]byte, 50<<10)}}})
		d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: slices.Repeat([]command.TaskSpec{{Payload: make([]byte, 500)}}, 100)})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	size := len(d.m.Encode())
	runtime.ReadMemStats(&after)
	require.Greater(t, size, 14<<20)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size+size/4))
}
