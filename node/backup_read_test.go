package node

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

func sampleBackup(t *testing.T) (file, state []byte) {
	t.Helper()
	var b bytes.Buffer
	state = machine.New().Encode()
	require.NoError(t, writeBackup(t.Context(), &b, backupHead{Cluster: "orders", Bytes: int64(len(state))}, state))
	return b.Bytes(), state
}

// packedBy returns data as the writer that open returns has written it.
func packedBy(t testing.TB, data []byte, open func(io.Writer) (io.Writer, io.Closer)) []byte {
	t.Helper()
	var b bytes.Buffer
	w, c := open(&b)
	_, err := w.Write(data)
	require.NoError(t, errors.Join(err, c.Close()))
	return b.Bytes()
}

func readBackup(r io.Reader) ([]byte, error) {
	_, state, err := readWholeBackup(r)
	return slices.Concat(state...), err
}

func gzipOf(t testing.TB, data []byte) []byte {
	return packedBy(t, data, func(w io.Writer) (io.Writer, io.Closer) { z := gzip.NewWriter(w); return z, z })
}

func TestAGzipBackupIsReadWhateverItsMembers(t *testing.T) {
	file, state := sampleBackup(t)
	for name, input := range map[string][]byte{
		"one":             gzipOf(t, file),
		"several":         slices.Concat(gzipOf(t, file[:7]), gzipOf(t, file[7:100]), gzipOf(t, file[100:])),
		"some of no data": slices.Concat(gzipOf(t, nil), gzipOf(t, file), gzipOf(t, nil)),
	} {
		got, err := readBackup(iotest.OneByteReader(bytes.NewReader(input)))
		require.NoError(t, err, name)
		require.Equal(t, state, got, name)
	}
}

func TestRestoreNamesWhatIsWrongWithItsInput(t *testing.T) {
	file, _ := sampleBackup(t)
	zipped := gzipOf(t, file)
	tarred := packedBy(t, file, func(w io.Writer) (io.Writer, io.Closer) {
		a := tar.NewWriter(w)
		require.NoError(t, a.WriteHeader(&tar.Header{Name: "backup", Size: int64(len(file))}))
		return a, a
	})
	utf16 := []byte("\xff\xfe")
	for _, c := range file {
		utf16 = append(utf16, c, 0)
	}
	badCRC := bytes.Clone(zipped)
	badCRC[len(badCRC)-5] ^= 1
	for i, test := range []struct {
		input []byte
		want  string
	}{
		{nil, "it is empty"},
		{gzipOf(t, nil), "after gzip decompression, it is empty"},
		{slices.Concat(file, file), "a second backup follows"},
		{slices.Concat(file, []byte("\n"), file), "a second backup follows"},
		{slices.Concat(file, zipped), "a second backup follows"},
		{slices.Concat(zipped, zipped), "a second backup follows"},
		{gzipOf(t, slices.Concat(file, file)), "a second backup follows"},
		{slices.Concat(file, []byte("\n")), "trailing data after a valid backup"},
		{slices.Concat(file, make([]byte, 8192)), "trailing data"},
		{slices.Concat(zipped, []byte{0}), "trailing data"},
		{slices.Concat(zipped, file), "trailing data"},
		{slices.Concat(file[:len(file)-40], file), "appended to"},
		{slices.Concat([]byte("Defaulted container\n"), file), "20 bytes of other data"},
		{file[:5], "truncated"},
		{file[:30], "truncated"},
		{file[:len(file)-40], "truncated"},
		{file[:len(file)-1], "truncated"},
		{badCRC, "damaged gzip file"},
		{gzipOf(t, zipped), "after gzip decompression, it is compressed with gzip"},
		{tarred, "tar archive"},
		{gzipOf(t, tarred), "tar archive"},
		{packedBy(t, file, func(w io.Writer) (io.Writer, io.Closer) {
			a := zip.NewWriter(w)
			f, err := a.Create("backup")
			require.NoError(t, err)
			return f, a
		}), "zip archive"},
		{packedBy(t, file, func(w io.Writer) (io.Writer, io.Closer) { z := zlib.NewWriter(w); return z, z }), "zlib"},
		{[]byte("\x28\xb5\x2f\xfd\x04\x58"), "zstd"},
		{[]byte("\xfd7zXZ\x00\x00\x04"), "xz"},
		{[]byte("BZh91AY&SY"), "bzip2"},
		{base64.StdEncoding.AppendEncode(nil, file), "base64"},
		{bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n")), "line endings"},
		{slices.Concat([]byte("\xef\xbb\xbf"), file), "byte order mark"},
		{utf16, "UTF-16"},
		{[]byte(string(bytes.Runes(file))), "converted as text"},
	} {
		// This Admin has no node, so nothing can have been sent.
		err := new(Admin).Restore(t.Context(), bytes.NewReader(test.input))
		require.ErrorAs(t, err, new(*BackupError), "input %d", i)
		require.ErrorContains(t, err, test.want, "input %d", i)
	}
}

func TestABackupIsNotAcceptedBeforeTheEndOfItsInput(t *testing.T) {
	file, _ := sampleBackup(t)
	zipped := gzipOf(t, file)
	broken := errors.New("the disk is gone")
	for _, input := range [][]byte{file, zipped} {
		for n := range len(input) + 1 {
			_, err := readBackup(io.MultiReader(bytes.NewReader(input[:n]), iotest.ErrReader(broken)))
			require.ErrorIs(t, err, broken, "after %d of %d bytes", n, len(input))
		}
	}
	for n := len(gzipMagic); n < len(zipped); n++ {
		_, err := readBackup(bytes.NewReader(zipped[:n]))
		require.ErrorContains(t, err, "truncated gzip file", "after %d of %d bytes", n, len(zipped))
	}
}
