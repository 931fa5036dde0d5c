package datadir

import (
	"bytes"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

// syncLog keeps a file's contents at each sync. A power loss leaves a mix of two consecutive entries.
type syncLog struct {
	vfs.FS
	synced [][]byte
}

type loggedFile struct {
	vfs.File
	log  *syncLog
	name string
}

func (l *syncLog) Open(name string) (vfs.File, error) {
	f, err := l.FS.Open(name)
	return loggedFile{f, l, name}, err
}

func (f loggedFile) Sync() error {
	contents, err := os.ReadFile(f.name)
	f.log.synced = append(f.log.synced, contents)
	return err
}

// openLogged opens a record that was written and never synced.
func openLogged(t *testing.T, r Record) (*Dir, *syncLog) {
	log := &syncLog{FS: vfs.OS()}
	d := &Dir{path: t.TempDir(), fs: log}
	require.NoError(t, os.WriteFile(d.Path(identityFile), formatLine(), 0o600))
	require.NoError(t, os.WriteFile(d.Path(signedFile), r.encode(), 0o600))
	require.NoError(t, d.readRecord())
	require.NoError(t, d.openRecord(nil))
	t.Cleanup(func() { assert.NoError(t, d.signed.Close()) })
	return d, log
}

func TestTheRecordOfAKilledProcessIsSyncedBeforeUse(t *testing.T) {
	r := Record{Height: 5, Step: 2}
	_, log := openLogged(t, r)
	assert.Equal(t, [][]byte{r.encode()}, log.synced)
}

func TestABlockIsDurableBeforeTheLockOnItIsWritten(t *testing.T) {
	block := bytes.Repeat([]byte("block"), 2000)
	for name, test := range map[string]struct {
		prevoted []byte
		syncs    int
	}{
		"prevoted":         {block, 2},
		"not prevoted":     {nil, 3},
		"another prevoted": {[]byte("another"), 3},
	} {
		t.Run(name, func(t *testing.T) {
			d, log := openLogged(t, Record{})
			log.synced = nil
			prevote, precommit := Record{Height: 5, Step: 2}, Record{Height: 5, Step: 3, Lock: Lock{State: Locked}}
			require.NoError(t, d.SetRecordAndBlock(prevote, test.prevoted))
			require.NoError(t, d.SetRecordAndBlock(precommit, block))

			before, after := log.synced[len(log.synced)-2], log.synced[len(log.synced)-1]
			assert.True(t, bytes.HasPrefix(before, prevote.encode()))
			assert.True(t, bytes.HasSuffix(before, block), "a power loss can keep the lock without its block")
			assert.True(t, bytes.HasPrefix(after, precommit.encode()))
			assert.Equal(t, block, d.LockedBlock())
			assert.Equal(t, test.syncs, len(log.synced))
		})
	}
}

func TestVotesAfterADiskErrorAndARestartSurviveAReboot(t *testing.T) {
	block := bytes.Repeat([]byte("block"), 2000)
	for _, lockAfterwards := range []bool{false, true} {
		mem := vfs.NewMem()
		d := &Dir{path: "replica", fs: mem}
		require.NoError(t, mem.MkdirAll(d.path))
		require.NoError(t, vfs.WriteFile(mem, d.Path(identityFile), formatLine()))
		require.NoError(t, vfs.WriteFile(mem, d.Path(signedFile), Record{}.encode()))
		restart := func() {
			d = &Dir{path: d.path, fs: mem}
			require.NoError(t, d.readRecord())
			require.NoError(t, d.openRecord(nil))
		}
		restart()

		mem.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				return syscall.EIO
			}
			return nil
		})
		prevote, precommit := Record{Height: 5, Step: 2}, Record{Height: 5, Step: 3, Lock: Lock{State: Locked}}
		require.ErrorIs(t, d.SetRecordAndBlock(prevote, block), syscall.EIO)
		mem.Fault(nil)
		require.ErrorIs(t, d.SetRecordAndBlock(precommit, block), syscall.EIO, "the same process must not lock")

		restart()
		require.Equal(t, prevote, d.Record(), "this vote is now sent")
		if lockAfterwards {
			require.NoError(t, d.SetRecordAndBlock(precommit, block))
		}
		want := d.Record()

		mem.Crash()
		restart()
		assert.Equal(t, want, d.Record())
		assert.True(t, bytes.Equal(block, d.LockedBlock()), "the block is lost")
	}
}
