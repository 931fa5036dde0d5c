//go:build whitebox

package archive

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

func TestEncryptionDetectsEveryChange(t *testing.T) {
	key := []byte("sixteen bytes or more")
	open := func(file []byte) ([]byte, error) {
		r, err := Decrypt(bytes.NewReader(file), [][]byte{[]byte("another key"), key})
		if err != nil {
			return nil, err
		}
		return io.ReadAll(r)
	}
	for _, size := range []int{0, 1, chunkBytes - 1, chunkBytes, 2*chunkBytes + 1} {
		plain := bytes.Repeat([]byte("x"), size)
		var buf bytes.Buffer
		w, err := Encrypt(&buf, key)
		require.NoError(t, err)
		_, err = w.Write(plain)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		file := buf.Bytes()
		require.False(t, bytes.Contains(file, []byte("xxxxxxxx")))
		got, err := open(file)
		require.NoError(t, err)
		require.Equal(t, plain, got)

		for _, at := range []int{len(backupfile.EncryptedMagic), len(file) / 2, len(file) - 17, len(file) - 16, len(file) - 1} {
			changed := slices.Clone(file)
			changed[at] ^= 1
			for _, damaged := range [][]byte{changed, file[:at], append(slices.Clone(file), '\n')} {
				_, err = open(damaged)
				require.ErrorIs(t, err, ErrDamaged, "size %d, byte %d", size, at)
			}
		}
	}
}

func TestRetentionKeepsTheLastBackupOfEachPeriod(t *testing.T) {
	var files []file
	for at := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC); at.Day() < 5; at = at.Add(20 * time.Minute) {
		files = slices.Insert(files, 0, file{taken: at})
		files = slices.DeleteFunc(slices.Clone(files), func(f file) bool {
			return slices.Contains(expired(files, backup.Retention{Last: 2, Hourly: 3, Daily: 3}), f)
		})
	}
	var kept []string
	for _, f := range files {
		kept = append(kept, f.taken.Format("2 15:04"))
	}
	require.Equal(t, []string{"4 23:40", "4 23:20", "4 22:40", "4 21:40", "3 23:40", "2 23:40"}, kept)
}
