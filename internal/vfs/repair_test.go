package vfs

import (
	"bytes"
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func failAll(m *Mem, kind OpKind) {
	m.Fault(func(op Op) error {
		if op.Kind == kind {
			return syscall.EIO
		}
		return nil
	})
}

// failedFile returns a file whose first write has not reached the disk.
func failedFile(t *testing.T, m *Mem, name string, data []byte) File {
	require.NoError(t, m.MkdirAll("d"))
	f, err := m.Create(name)
	require.NoError(t, err)
	require.NoError(t, m.SyncDir("d"))

	_, err = f.WriteAt(data, 0)
	require.NoError(t, err)
	failAll(m, OpSync)
	require.Error(t, f.Sync())
	m.Fault(nil)
	return f
}

func afterReboot(t *testing.T, m *Mem, name string) []byte {
	m.Crash()
	b, err := ReadFile(m, name)
	require.NoError(t, err)
	return b
}

func TestAFailedFirstWriteLosesLaterOnesUntilItsPageIsDropped(t *testing.T) {
	for uncache, want := range map[bool]string{false: "\x00\x00\x00", true: "new"} {
		m := NewMem()
		f := failedFile(t, m, "d/f", []byte("old"))
		if uncache {
			f.Uncache()
		}

		_, err := f.WriteAt([]byte("new"), 0)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.Equal(t, want, string(afterReboot(t, m, "d/f")))
	}
}

func TestWriteFileDoesNotTrustALeftoverTemporaryFile(t *testing.T) {
	m := NewMem()
	failedFile(t, m, "d/f.tmp", []byte("old"))

	require.NoError(t, WriteFile(m, "d/f", []byte("new")))
	require.Equal(t, "new", string(afterReboot(t, m, "d/f")))
}

type bufferedFile struct{ File }

func (bufferedFile) ReadDisk([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }

type mappedFile struct{ File }

func (mappedFile) Uncache() {}

func TestRepairFailsUntilTheFailedPagesCanBeDropped(t *testing.T) {
	m, want := NewMem(), []byte("data")
	f := failedFile(t, m, "d/f", want)

	_, err := Repair(mappedFile{f}, want)
	require.ErrorIs(t, err, errUnrepaired)

	_, err = Repair(f, want)
	require.NoError(t, err)
	require.Equal(t, want, afterReboot(t, m, "d/f"))
}

func TestRepairStoresWhatOnlyTheCacheHas(t *testing.T) {
	want := bytes.Repeat([]byte("data "), repairRead/4)
	for _, disk := range []string{"recent ext4", "older ext4", "unreadable", "no direct I/O"} {
		m := NewMem()
		if disk == "older ext4" {
			m.ExposeStaleBlocks()
		}
		f := failedFile(t, m, "d/f", want)

		failAll(m, OpWrite)
		_, err := Repair(f, want)
		require.ErrorIs(t, err, syscall.EIO)
		cached, err := ReadFile(m, "d/f")
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, cached), "%s: a failed repair has dropped the cache", disk)

		m.Fault(nil)
		switch disk {
		case "unreadable":
			failAll(m, OpRead)
		case "no direct I/O":
			f = bufferedFile{f}
		}
		repaired, err := Repair(f, want)
		require.NoError(t, err)
		require.True(t, repaired)

		m.Fault(nil)
		require.True(t, bytes.Equal(want, afterReboot(t, m, "d/f")), disk)
	}
}

func TestRepairLeavesAnIntactFileAloneAndUsable(t *testing.T) {
	for _, size := range []int{0, 1, repairPage, repairRead + 7} {
		f, err := OS().Create(filepath.Join(t.TempDir(), "f"))
		require.NoError(t, err)
		want := bytes.Repeat([]byte{1}, size)
		_, err = f.WriteAt(want, 0)
		require.NoError(t, err)

		for _, f := range []File{f, bufferedFile{f}, mappedFile{f}} {
			repaired, err := Repair(f, want)
			require.NoError(t, err)
			require.False(t, repaired, "%T of %d bytes", f, size)
		}

		_, err = f.WriteAt([]byte("odd"), 1)
		require.NoError(t, err, "direct I/O, which refuses an unaligned write, is still on")
		require.NoError(t, f.Close())
	}
}
