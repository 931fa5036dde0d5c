// Package textfile reads settings files as editors, Windows tools and templates save them.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxSize ends the reading of a path such as /dev/urandom.
const MaxSize = 1 << 20

// appendedRun is how many printable bytes in a row show that ASCII was appended to UTF-16.
const appendedRun = 16

// Read returns the bytes of a file of at most MaxSize. It follows links and reads pipes: secret
// volumes and shells provide files that way.
func Read(path string) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	file, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if len(file) > MaxSize {
		return nil, fmt.Errorf("%s is larger than %d bytes: check the path", path, MaxSize)
	}
	return file, nil
}

// IsPadding reports whether an editor does not show r: white space, byte order marks and other
// zero-width characters, NUL, and the Ctrl-Z with which Windows' copy ends a file.
func IsPadding(r rune) bool {
	return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || r == 0 || r == 0x1a
}

// Trim removes padding from both ends of a line.
func Trim(line string) string {
	const misreadBOM = "\u00ef\u00bb\u00bf" // read as Latin-1 and saved as UTF-8
	return strings.TrimFunc(strings.TrimPrefix(strings.TrimLeftFunc(line, IsPadding), misreadBOM), IsPadding)
}

// Lines decodes a file that is known to be text, and returns its lines without padding. Lines end in
// LF, CRLF or CR. Unlike [Decode], it recognizes UTF-16 without a byte order mark however short the
// file is and whatever it begins with.
func Lines(file []byte) ([]string, error) {
	text, err := Decode(file)
	if order := orderOfZeros(file); order != nil && text == string(file) {
		text, err = decodeUTF16(file, order)
	}
	if err != nil {
		return nil, err
	}
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		for part := range strings.SplitSeq(strings.TrimRight(line, "\r"), "\r") {
			lines = append(lines, Trim(part))
		}
	}
	return lines, nil
}

// orderOfZeros returns the byte order in which a quarter or more of the file reads as UTF-16 for
// ASCII, or nil.
func orderOfZeros(file []byte) binary.ByteOrder {
	var little, big int
	for i := 0; i+1 < len(file); i += 2 {
		switch {
		case file[i] != 0 && file[i+1] == 0:
			little++
		case file[i] == 0 && file[i+1] != 0:
			big++
		}
	}
	switch {
	case max(little, big) < max(2, len(file)/8):
		return nil
	case little > big:
		return binary.LittleEndian
	}
	return binary.BigEndian
}

// Decode converts UTF-16 and UTF-32 to UTF-8, and returns anything else as it is, without a leading
// byte order mark. Random bytes stay unchanged. An error begins with "line N" and quotes nothing.
func Decode(file []byte) (string, error) {
	switch {
	case bytes.HasPrefix(file, []byte("\xff\xfe\x00\x00")):
		return decodeUTF32(file, binary.LittleEndian)
	case bytes.HasPrefix(file, []byte("\x00\x00\xfe\xff")):
		return decodeUTF32(file, binary.BigEndian)
	case bytes.HasPrefix(file, []byte("\xff\xfe")), looksLikeUTF16(file, binary.LittleEndian):
		return decodeUTF16(file, binary.LittleEndian)
	case bytes.HasPrefix(file, []byte("\xfe\xff")), looksLikeUTF16(file, binary.BigEndian):
		return decodeUTF16(file, binary.BigEndian)
	}
	return strings.TrimPrefix(string(file), "\ufeff"), nil
}

// looksLikeUTF16 recognizes UTF-16 without a byte order mark by its first eight characters being ASCII.
func looksLikeUTF16(file []byte, order binary.ByteOrder) bool {
	const head = 16
	if len(file) < head {
		return false
	}
	for unit := range slices.Chunk(file[:head], 2) {
		if u := order.Uint16(unit); u == 0 || u >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func decodeUTF16(file []byte, order binary.ByteOrder) (string, error) {
	// Appended ASCII decodes without error, as characters whose two bytes are both printable. Real text
	// has no long run of them.
	printable := func(b byte) bool { return (b >= ' ' && b <= '~') || b == '\r' || b == '\n' }
	var units []uint16
	run := 0
	for unit := range slices.Chunk(file, 2) {
		if len(unit) == 2 && printable(unit[0]) && printable(unit[1]) {
			run += 2
		} else {
			run = 0
		}
		if len(unit) < 2 || run >= appendedRun {
			return "", misencoded("UTF-16", string(utf16.Decode(units)))
		}
		units = append(units, order.Uint16(unit))
	}
	text := string(utf16.Decode(units))
	if before, _, bad := strings.Cut(text, string(utf8.RuneError)); bad {
		return "", misencoded("UTF-16", before)
	}
	return text, nil
}

func decodeUTF32(file []byte, order binary.ByteOrder) (string, error) {
	var text []rune
	for unit := range slices.Chunk(file, 4) {
		if len(unit) < 4 || !utf8.ValidRune(rune(order.Uint32(unit))) {
			return "", misencoded("UTF-32", string(text))
		}
		text = append(text, rune(order.Uint32(unit)))
	}
	return string(text), nil
}

// misencoded reports a file that leaves its encoding after the text decoded so far.
func misencoded(encoding, decoded string) error {
	return fmt.Errorf("line %d is not valid %s although the file begins so, as when another tool has appended to it: save the whole file as UTF-8",
		strings.Count(decoded, "\n")+1, encoding)
}
