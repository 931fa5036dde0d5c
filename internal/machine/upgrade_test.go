package machine

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func (b *rig) setVersion(to uint64) command.Result {
	r, _ := b.do(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: to})
	return r
}

func TestTheClusterVersionOnlyRises(t *testing.T) {
	b := newRig(t, 1)
	require.Equal(t, command.Result{N: 1}, b.m.Query(&command.Query{Kind: command.QueryVersion}))
	require.Equal(t, byte(1), b.m.Encode()[0])
	for _, to := range []uint64{2, 2, 1, 0} {
		require.Equal(t, command.Result{N: 2}, b.setVersion(to))
	}
	require.Equal(t, command.Result{N: 2}, b.m.Query(&command.Query{Kind: command.QueryVersion}))

	snapshot := b.m.Encode()
	require.Equal(t, byte(2), snapshot[0])
	restored := New()
	require.NoError(t, restored.Restore(snapshot))
	require.Equal(t, 2, restored.Version())
}

func TestAVersionAboveTheBuildStopsTheMachine(t *testing.T) {
	b := newRig(t, 1)
	before := b.m.Digest()
	for _, to := range []uint64{version.Newest + 1, 256 + version.Newest} {
		cmds := [][]byte{
			command.Encode(&command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: second, Node: "n", Nonce: 99})}),
			command.Encode(&command.Cmd{Op: command.OpVersion, Body: command.Encode(&command.SetVersion{To: to})}),
		}
		_, err := b.m.Apply(b.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: b.m.clock}, cmds))
		require.ErrorContains(t, err, command.UnsupportedVersion(to).Error())
		require.Equal(t, before, b.m.Digest(), "no part of the entry is applied")
	}
}

func TestAnEntryMayBeOlderThanTheStateButNotNewer(t *testing.T) {
	b := newRig(t, 1)
	tick := func(v uint8) error {
		_, err := b.m.Apply(b.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: b.m.clock, Version: v}, [][]byte{command.Encode(&command.Cmd{Op: command.OpTick})}))
		return err
	}
	require.ErrorContains(t, tick(2), "of cluster version 2, but the state is at version 1")
	b.setVersion(2)
	require.NoError(t, tick(1), "it was written before the leader applied the new version")
	require.NoError(t, tick(2))
}

func TestARestoreKeepsTheClusterVersion(t *testing.T) {
	backupAt := func(v uint64) []byte {
		b := newRig(t, 1)
		b.setVersion(v)
		b.do(command.Cmd{Session: b.ids[0], Seq: 1, Op: command.OpAdd}, &command.Add{Name: "c", Delta: 7})
		backup, err := Backup(b.m.Encode())
		require.NoError(t, err)
		require.Equal(t, byte(v), backup[0], "a backup keeps its own version")
		return backup
	}
	for _, c := range []struct{ backup, cluster uint64 }{{1, 1}, {1, 2}, {1, 3}, {2, 1}, {2, 2}, {2, 3}, {3, 1}, {3, 2}, {3, 3}} {
		b := newRig(t, 1)
		b.setVersion(c.cluster)
		answer, counter := b.bring(backupAt(c.backup)), b.m.Query(&command.Query{Kind: command.QueryCounter, Name: "c"}).N
		require.Equal(t, int(c.cluster), b.m.Version())
		if c.backup > c.cluster {
			// The first release answers with these very bytes, and answers are hashed.
			require.Equal(t, table.Invalid("restore: it is no backup"), answer)
			require.Zero(t, counter)
			continue
		}
		require.Equal(t, command.OK, answer.Code)
		require.EqualValues(t, 7, counter)
	}
}

// splitSections cuts a tagged snapshot into its header and its sections.
func splitSections(snapshot []byte) (parts [][]byte) {
	k := codec.Reader(snapshot[1:], snapshot[0])
	new(Machine).headerFields(&k)
	at := len(snapshot) - int(k.Remaining())
	parts = append(parts, snapshot[:at:at])
	for at < len(snapshot) {
		end := at + 1 + sectionLengthBytes + int(binary.BigEndian.Uint64(snapshot[at+1:]))
		parts, at = append(parts, snapshot[at:end:end]), end
	}
	return parts
}

func TestATaggedSnapshotNeverLosesStateSilently(t *testing.T) {
	b := newRig(t, 2)
	b.m.Found([]command.Seat{{ID: 7, Name: "a"}})
	b.acquire(0, 1, "x")
	b.setVersion(version.Newest)
	parts := splitSections(b.m.Encode())
	require.Len(t, parts, 1+len(b.m.sections())-len(retired))
	require.NoError(t, New().Restore(slices.Concat(parts...)))

	unknown := []byte{99, 0, 0, 0, 0, 0, 0, 0, 0}
	for i := 1; i < len(parts); i++ {
		longer := append(slices.Clone(parts[i]), 1)
		binary.BigEndian.PutUint64(longer[1:], uint64(len(longer)-1-sectionLengthBytes))
		for name, damaged := range map[string][][]byte{
			"missing":          slices.Delete(slices.Clone(parts), i, i+1),
			"repeated":         slices.Insert(slices.Clone(parts), i, parts[i]),
			"before a new one": slices.Insert(slices.Clone(parts), i+1, unknown),
			"with a new field": slices.Replace(slices.Clone(parts), i, i+1, longer),
			"cut after a tag":  append(slices.Clone(parts[:i]), parts[i][:1]),
		} {
			require.ErrorContains(t, New().Restore(slices.Concat(damaged...)), "section", "section %d %s", i, name)
		}
	}
}

func TestEveryScriptedStateSurvivesTheUpgrade(t *testing.T) {
	testsize.Large(t)
	for _, state := range scripted(t) {
		m := New()
		require.NoError(t, m.Restore(state))
		if m.ClusterVersion != version.First {
			continue
		}
		m.migrate(version.Newest, m.clock, m.wall)
		upgraded := New()
		require.NoError(t, upgraded.Restore(m.Encode()))
		upgraded.ClusterVersion = version.First
		// Dead letters move behind the other finished tasks.
		want := New()
		require.NoError(t, want.Restore(state))
		require.Equal(t, len(listTasks(t, want)), len(listTasks(t, upgraded)))
		separateDeadLetters(want, 0, 0)
		raiseScheduleLimit(want, 0, 0)
		require.Equal(t, want.Encode(), upgraded.Encode())
	}
}

const sectionLengthBytes = 8
