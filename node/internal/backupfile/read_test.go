package backupfile

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
)

func sampleBackup(t *testing.T) (file, state []byte) {
	t.Helper()
	var b bytes.Buffer
	state = machine.New().Encode()
	_, err := Write(t.Context(), &b, "orders", time.Now(), InMemory(0, 0, state))
	require.NoError(t, err)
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
	_, state, err := readWhole(r)
	if err != nil {
		return nil, err
	}
	return slices.Concat(state.Parts...), nil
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

func TestLoadNamesWhatIsWrongWithItsInput(t *testing.T) {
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
		_, _, err := Load(bytes.NewReader(test.input))
		require.ErrorAs(t, err, new(Invalid), "input %d", i)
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

func TestADamagedBackupIsRefusedWhereverTheDamageIs(t *testing.T) {
	whole, state := sampleBackup(t)
	require.Equal(t, "clatter backup 1 {\"cluster\":\"orders\",", string(whole[:37]), "people know it by its first line")
	got, err := readBackup(iotest.OneByteReader(bytes.NewReader(whole)))
	require.NoError(t, err)
	require.Equal(t, state, got)
	for i := range whole {
		_, err := readBackup(bytes.NewReader(whole[:i]))
		require.IsType(t, Invalid(""), err, "cut to %d bytes", i)
		flipped := bytes.Clone(whole)
		flipped[i] ^= 0x20
		_, err = readBackup(bytes.NewReader(flipped))
		require.IsType(t, Invalid(""), err, "byte %d of %d is another", i, len(whole))
	}
	broken := errors.New("the disk is gone")
	for _, n := range []int64{0, 10, 200} {
		_, err = readBackup(io.MultiReader(io.LimitReader(bytes.NewReader(whole), n), iotest.ErrReader(broken)))
		require.ErrorIs(t, err, broken, "what is wrong with the reader says nothing of the backup")
	}
}

// FuzzBackup: a file is read as the backup that it says it is, or refused as Invalid, and
// costs memory in proportion to its length. Whether the checksum is made right is part of
// the input, because otherwise nothing before it would ever be reached.
func FuzzBackup(f *testing.F) {
	var whole bytes.Buffer
	_, err := Write(f.Context(), &whole, "c", time.Now(), InMemory(7, 0, []byte("state")))
	require.NoError(f, err)
	f.Add(whole.Bytes(), false)
	f.Add(whole.Bytes()[:whole.Len()-sha256.Size], true)
	f.Add([]byte(magic+`{"bytes":17179869184}`+"\n"), true)
	f.Add([]byte(magic+`{"bytes":-1}`+"\n"), true)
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
			require.IsType(t, Invalid(""), err)
			return
		}
		at := bytes.IndexByte(b, '\n') + 1
		require.Equal(t, b[at:at+len(state)], state)
		sum := sha256.Sum256(b[:at+len(state)])
		require.Equal(t, sum[:], b[at+len(state):])
	})
}
