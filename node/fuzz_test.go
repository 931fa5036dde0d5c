package node

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/vfs"
)

// FuzzIdentity: a node.json is read or refused with its path, never replaced when it is
// refused; the name stays, and the boot grows with each start.
func FuzzIdentity(f *testing.F) {
	f.Add([]byte(`{"name":"n","boot":7,"origin":9}`))
	f.Add([]byte(`{"name":"../x","boot":7}`))
	f.Add([]byte(`{"name":"n","boot":18446744073709551614}`))
	f.Add([]byte(`{"name":"n"`))
	f.Add([]byte(``))
	f.Fuzz(func(t *testing.T, b []byte) {
		files := vfs.NewMem()
		require.NoError(t, files.MkdirAll("d"))
		path := filepath.Join("d", identityFile)
		require.NoError(t, vfs.WriteFile(files, path, b))
		var first identity
		var err error
		hostile.Bounded(t, len(b), func() { first, err = count(files, "d", "", "random") })
		if err != nil {
			require.ErrorContains(t, err, path)
			kept, err := vfs.ReadFile(files, path)
			require.NoError(t, err)
			require.Equal(t, string(b), string(kept))
			return
		}
		require.Regexp(t, nameForm, first.Name)
		again, err := count(files, "d", first.Name, "random")
		require.NoError(t, err)
		require.Greater(t, again.Boot, first.Boot)
		require.Equal(t, first.Origin, again.Origin)
	})
}

// FuzzBackup: a file is read as the backup that it says it is, or refused as a *BackupError, and
// costs memory in proportion to its length. Whether the checksum is made right is part of
// the input, because otherwise nothing before it would ever be reached.
func FuzzBackup(f *testing.F) {
	var whole bytes.Buffer
	require.NoError(f, writeBackup(f.Context(), &whole, backupHead{Cluster: "c", Index: 7, Bytes: 5}, []byte("state")))
	f.Add(whole.Bytes(), false)
	f.Add(whole.Bytes()[:whole.Len()-sha256.Size], true)
	f.Add([]byte(backupMagic+`{"bytes":17179869184}`+"\n"), true)
	f.Add([]byte(backupMagic+`{"bytes":-1}`+"\n"), true)
	f.Add([]byte("\n"), false)
	f.Add(gzipOf(f, whole.Bytes()), false)
	f.Add([]byte(gzipMagic+"\x08\x04\x00\x00\x00\x00\x00\x00\xff\xff"), false)
	f.Fuzz(func(t *testing.T, b []byte, sealed bool) {
		if sealed {
			sum := sha256.Sum256(b)
			b = append(bytes.Clone(b), sum[:]...)
		}
		var state []byte
		var err error
		input, size := b, len(b)
		if z, err := gzip.NewReader(bytes.NewReader(input)); err == nil {
			b, _ = io.ReadAll(z) // as much as can be decompressed
		}
		if bytes.HasPrefix(input, []byte(gzipMagic)) {
			size += len(b) + 1<<10 // the decompressor has a window, and a header field of up to 64 KiB
		}
		hostile.Bounded(t, size, func() { state, err = readBackup(bytes.NewReader(input)) })
		if err != nil {
			require.IsType(t, &BackupError{}, err)
			return
		}
		at := bytes.IndexByte(b, '\n') + 1
		require.Equal(t, b[at:at+len(state)], state)
		sum := sha256.Sum256(b[:at+len(state)])
		require.Equal(t, sum[:], b[at+len(state):])
	})
}
