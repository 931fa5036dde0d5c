package datadir

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/vfs"
)

func TestADamagedIdentityIsReportedAndNeverReplaced(t *testing.T) {
	for _, damage := range []string{"", "{", "{}", `{"name":"../x","boot":7}`, `{"name":"n"}`, `{"name":"n","boot":18446744073709551615}`} {
		dir := t.TempDir()
		path := filepath.Join(dir, identityFile)
		require.NoError(t, os.WriteFile(path, []byte(damage), 0o600))
		_, err := Claim(vfs.OS(), dir, "")
		require.ErrorContains(t, err, path, "%q", damage)
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, damage, string(b))
		_, err = Claim(vfs.OS(), dir, "")
		require.NotErrorIs(t, err, ErrInUse, "the lock is given back")
	}
}

func TestBootsGrow(t *testing.T) {
	dir, last := t.TempDir(), uint64(0)
	for range 5 {
		id, err := Claim(vfs.OS(), dir, "n")
		require.NoError(t, err)
		require.Greater(t, id.Boot, last)
		require.Equal(t, last > 0, id.Again)
		last = id.Boot
		require.NoError(t, id.Lock.Close())
	}
}

// Every byte of the file as a place of damage: a changed name would be another node, a
// changed origin another directory.
func TestEachDamagedByteOfTheIdentityIsReported(t *testing.T) {
	disk := vfs.NewMem()
	id, err := Claim(disk, "/data", "n1")
	require.NoError(t, err)
	require.NoError(t, id.Lock.Close())
	path := filepath.Join("/data", identityFile)
	whole, err := vfs.ReadFile(disk, path)
	require.NoError(t, err)
	refused := func(b []byte, what string, at int) {
		require.NoError(t, vfs.WriteFile(disk, path, b))
		_, err := Claim(disk, "/data", "")
		var damaged *consensus.DamagedError
		require.ErrorAs(t, err, &damaged, "%s at %d", what, at)
		require.Equal(t, path, damaged.File)
		now, err := vfs.ReadFile(disk, path)
		require.NoError(t, err)
		require.Equal(t, b, now, "it is left as it is")
	}
	for at := range whole {
		for bit := range 8 {
			b := bytes.Clone(whole)
			b[at] ^= 1 << bit
			refused(b, "a bit", at)
		}
		b := bytes.Clone(whole)
		b[at] = 0
		refused(b, "zero", at)
		refused(whole[:at:at], "the end", at)
		refused(slices.Insert(bytes.Clone(whole), at, ' '), "a space", at)
	}
	require.NoError(t, vfs.WriteFile(disk, path, whole))
	again, err := Claim(disk, "/data", "n1")
	require.NoError(t, err)
	require.Greater(t, again.Boot, id.Boot)
	require.Equal(t, id.Origin, again.Origin)
}
