package backupfile

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

const (
	gzipMagic = "\x1f\x8b"

	// EncryptedMagic begins a backup that package archive has encrypted.
	EncryptedMagic = "clatter encrypted backup 1\n"

	textAdvice = "a backup is binary, so copy it again without a text conversion, a terminal or a PowerShell redirection"
)

// Invalid says why an input is no backup that can be restored.
type Invalid string

func (e Invalid) Error() string { return string(e) }

// Load returns the first line of a backup and its decoded state. Errors are as for read.
func Load(r io.Reader) (Head, *machine.Machine, error) {
	head, state, err := readWhole(r)
	if err != nil {
		return head, nil, err
	}
	m, err := machine.Load(state.Drain(), head.Bytes)
	if err != nil {
		return head, nil, Invalid(err.Error())
	}
	return head, m, nil
}

// Verify fails where Load would, and otherwise returns the estimated memory of the state. It holds neither
// the backup nor the users' values. It decodes before it knows the checksum, so it is only for a backup that
// this process has written.
func Verify(r io.Reader) (head Head, memory int64, err error) {
	var undecodable error
	head, err = read(r, func(state io.Reader, size int64) { memory, undecodable = machine.Verify(state, size) })
	if err == nil && undecodable != nil {
		err = Invalid(undecodable.Error())
	}
	return head, memory, err
}

// readWhole is read that returns the state.
func readWhole(r io.Reader) (Head, *Blocks, error) {
	var whole Blocks // grows with what comes: the length is only a claim
	head, err := read(r, func(state io.Reader, _ int64) {
		_, _ = io.Copy(&whole, state) // read reports the error
	})
	if err != nil {
		return head, nil, err
	}
	return head, &whole, nil
}

// read returns the first line of a backup, which may be compressed with gzip, and lets use read its state.
// It reads r to its end. What is wrong with the backup is an Invalid, other errors are those of r.
// No error quotes the input, which may be a secret that was given by mistake.
func read(r io.Reader, use func(state io.Reader, size int64)) (head Head, _ error) {
	in, compressed, err := decompress(r)
	if err != nil {
		return head, err
	}
	line, head, err := readHead(in, compressed)
	if err != nil {
		return head, err
	}

	sum := sha256.New()
	sum.Write(line)
	sticky := &stickyReader{r: in}
	state := &io.LimitedReader{R: io.TeeReader(sticky, sum), N: head.Bytes}
	use(state, head.Bytes)
	// use may stop early, but the checksum covers the whole state.
	_, err = io.CopyN(io.Discard, state, state.N)
	n := head.Bytes - state.N
	want := make([]byte, sha256.Size)
	if err == nil {
		_, err = io.ReadFull(sticky, want)
	}
	switch {
	case endsEarly(err) && n < head.Bytes:
		return head, Invalid(fmt.Sprintf("it is truncated: it ends after %d of %d bytes", n, head.Bytes))
	case endsEarly(err):
		return head, Invalid("it is truncated: it ends in its checksum")
	case err != nil:
		return head, err
	}

	rest, err := peek(in, len(magic)+16)
	switch intact := bytes.Equal(want, sum.Sum(nil)); {
	case err != nil:
		return head, err
	case !intact && len(rest) > 0:
		return head, Invalid(fmt.Sprintf("checksum mismatch, and it is longer than the %d bytes that it declares: "+
			"it was appended to after a failed write, or converted as text; %s",
			head.Bytes, textAdvice))
	case !intact:
		return head, Invalid(fmt.Sprintf("checksum mismatch (%d bytes)", head.Bytes))
	case len(rest) > 0:
		return head, trailingData(rest, int64(len(line))+head.Bytes+sha256.Size)
	}
	return head, nil
}

// stickyReader repeats the first error of r.
type stickyReader struct {
	r   io.Reader
	err error
}

func (s *stickyReader) Read(b []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.r.Read(b)
	}
	return n, s.err
}

// ReadEra returns the era of a backup's state, and does not check the rest.
func ReadEra(r io.Reader) (command.Era, error) {
	in, compressed, err := decompress(r)
	if err != nil {
		return command.Era{}, err
	}
	if _, _, err := readHead(in, compressed); err != nil {
		return command.Era{}, err
	}
	start, err := peek(in, machine.MaxHeader)
	if err != nil {
		return command.Era{}, err
	}
	return machine.EraOf(start)
}

// decompress returns the content of r, which may be compressed with gzip.
func decompress(r io.Reader) (_ *bufio.Reader, compressed bool, _ error) {
	in := bufio.NewReaderSize(r, maxHead)
	start, err := peek(in, len(gzipMagic))
	if err != nil || string(start) != gzipMagic {
		return in, false, err
	}
	return bufio.NewReaderSize(&gunzip{in: in}, maxHead), true, nil
}

// readHead reads the first line.
func readHead(in *bufio.Reader, compressed bool) (line []byte, head Head, err error) {
	start, err := peek(in, maxHead)
	if err != nil {
		return nil, head, err
	}
	if !bytes.HasPrefix(start, []byte(magic)) {
		reason := notABackup(start)
		if compressed {
			reason = "after gzip decompression, " + reason
		}
		return nil, head, Invalid(reason)
	}
	end := bytes.IndexAny(start, "\r\n")
	switch {
	case end < 0 && len(start) < maxHead:
		return nil, head, Invalid("it is truncated: it ends in its first line")
	case end < 0:
		return nil, head, Invalid(fmt.Sprintf("its first line is longer than %d bytes", maxHead))
	case start[end] == '\r':
		return nil, head, Invalid("its line endings were converted to CRLF or CR; " + textAdvice)
	}
	line = bytes.Clone(start[:end+1])
	text := line[len(magic):]
	if err := json.Unmarshal(text, &head); err != nil || head.Bytes <= 0 || head.Bytes > maxState {
		return nil, head, Invalid(fmt.Sprintf("its first line is damaged, or it has more than %d bytes", int64(maxState)))
	}
	_, err = in.Discard(len(line))
	return line, head, err
}

// peek returns the next n bytes, or fewer at the end of the input.
func peek(in *bufio.Reader, n int) ([]byte, error) {
	b, err := in.Peek(n)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b, err
}

func endsEarly(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// trailingData describes what follows a valid backup of the given size.
func trailingData(rest []byte, size int64) error {
	if bytes.Contains(rest, []byte(magic)) || bytes.HasPrefix(rest, []byte(gzipMagic)) {
		return Invalid(fmt.Sprintf("it has trailing data: a second backup follows the first, "+
			"which has %d bytes; restore from a file that holds only one", size))
	}
	return Invalid(fmt.Sprintf("it has trailing data after a valid backup of %d bytes; cut it to that length", size))
}

// foreignFormats are what a backup may have been packed or converted into, by their signatures.
var foreignFormats = []struct {
	at                  int
	magic, what, remedy string
}{
	{257, "ustar", "a tar archive", "extract the backup first"},
	{0, "PK\x03\x04", "a zip archive", "extract the backup first"},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive", "extract the backup first"},
	{0, "Rar!\x1a\x07", "a RAR archive", "extract the backup first"},
	{0, gzipMagic, "compressed with gzip", "decompress it first"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd", "decompress it first"},
	{0, "\x50\x2a\x4d\x18", "compressed with zstd", "decompress it first"}, // pzstd starts with a skippable frame
	{0, "\xfd7zXZ\x00", "compressed with xz", "decompress it first"},
	{0, "\x5d\x00\x00", "compressed with lzma", "decompress it first"},
	{0, "BZh", "compressed with bzip2", "decompress it first"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4", "decompress it first"},
	{0, "LZIP", "compressed with lzip", "decompress it first"},
	{0, "\x89LZO", "compressed with lzop", "decompress it first"},
	{0, "\xff\x06\x00\x00", "compressed with Snappy or S2", "decompress it first"},
	{0, "\x1f\x9d", "compressed with compress (.Z)", "decompress it first"},
	{0, "\x78\x01", "compressed with zlib", "decompress it first"},
	{0, "\x78\x5e", "compressed with zlib", "decompress it first"},
	{0, "\x78\x9c", "compressed with zlib", "decompress it first"},
	{0, "\x78\xda", "compressed with zlib", "decompress it first"},
	{0, EncryptedMagic, "encrypted", "open it with BackupConfig.Decrypt"},
	{0, "age-encryption.org/", "encrypted with age", "decrypt it first"},
	{0, "-----BEGIN AGE", "encrypted with age", "decrypt it first"},
	{0, "-----BEGIN PGP", "encrypted with PGP", "decrypt it first"},
	{0, "Salted__", "encrypted with OpenSSL", "decrypt it first"},
	{0, "Y2xhdHRlciBiYWNrdXAg", "encoded in base64", "decode it first"},
	{0, "H4sI", "encoded in base64", "decode it first"}, // of gzip
	{0, "\xef\xbb\xbf", "text with a UTF-8 byte order mark", textAdvice},
	{0, "\x1f\xef\xbf\xbd", "a gzip file that was converted to UTF-8 text", textAdvice},
	{0, "\xff\xfe", "UTF-16 text", textAdvice},
	{0, "\xfe\xff", "UTF-16 text", textAdvice},
	{0, "c\x00l\x00a\x00", "UTF-16 text", textAdvice},
	{0, "\x00c\x00l\x00a", "UTF-16 text", textAdvice},
}

// notABackup says what an input is that does not start with magic.
func notABackup(start []byte) string {
	text := string(start)
	switch {
	case text == "":
		return "it is empty"
	case strings.HasPrefix(magic, text):
		return "it is truncated: it ends in its first line"
	}
	for _, f := range foreignFormats {
		if len(text) >= f.at && strings.HasPrefix(text[f.at:], f.magic) {
			return "it is " + f.what + "; " + f.remedy
		}
	}
	if at := strings.Index(text, magic); at > 0 {
		return fmt.Sprintf("%d bytes of other data precede the backup; remove them", at)
	}
	return fmt.Sprintf("it does not begin with %q", magic)
}

// gunzip decompresses a gzip file of any number of members. Its errors are an Invalid for a
// damaged file, and otherwise those of in.
type gunzip struct {
	in       *bufio.Reader
	member   gzip.Reader
	inMember bool
}

func (g *gunzip) Read(b []byte) (int, error) {
	for {
		if !g.inMember {
			if err := g.nextMember(); err != nil {
				return 0, err
			}
		}
		n, err := g.member.Read(b)
		if errors.Is(err, io.EOF) {
			g.inMember, err = false, nil
		}
		if n > 0 || err != nil || len(b) == 0 {
			return n, gzipError(err)
		}
	}
}

// nextMember starts the next member, or returns io.EOF. gzip.Reader would do that by itself, but
// reports trailing data as a truncated file or a bad header.
func (g *gunzip) nextMember() error {
	next, err := peek(g.in, len(gzipMagic))
	switch {
	case err != nil:
		return err
	case len(next) == 0:
		return io.EOF
	case !bytes.HasPrefix(next, []byte(gzipMagic)):
		return Invalid("it has trailing data after the end of its gzip stream")
	}
	if err := g.member.Reset(g.in); err != nil {
		return gzipError(err)
	}
	g.member.Multistream(false)
	g.inMember = true
	return nil
}

// gzipError turns an error that is the fault of the file into an Invalid.
func gzipError(err error) error {
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	switch {
	case endsEarly(err):
		return Invalid("it is a truncated gzip file")
	case corrupt || errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum):
		return Invalid("it is a damaged gzip file: " + err.Error())
	}
	return err
}
