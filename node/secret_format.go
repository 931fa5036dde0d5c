package node

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// minSecretBytes is the length of the shortest secret that the transport accepts.
const minSecretBytes = 16

// secretLine is one secret of a file.
type secretLine struct {
	number int // from 1
	secret []byte
}

// parseSecrets returns the secrets of a file, in order. A secret is a line without its padding. A
// line that is not UTF-8 loses only white space, so that a file of random bytes is a secret too.
// Errors name the line and never quote it.
func parseSecrets(file []byte) ([]secretLine, error) {
	text, err := decodeSecretFile(file)
	if err != nil {
		return nil, err
	}
	var secrets []secretLine
	comments := 0
	for i, line := range splitSecretLines(text) {
		if isSecretComment(line) {
			comments++
			continue
		}
		if utf8.ValidString(line) {
			line = trimSecretPadding(line)
		} else {
			line = strings.TrimSpace(line)
		}
		if line == "" {
			continue
		}
		if err := checkSecretLine(line); err != nil {
			return nil, fmt.Errorf("line %d %w", i+1, err)
		}
		secrets = append(secrets, secretLine{i + 1, []byte(line)})
	}
	switch {
	case len(secrets) > 0:
		return secrets, nil
	case comments > 0:
		return nil, errors.New("has only comments: add the cluster's secret on a line of its own; a secret cannot begin with #")
	}
	return nil, errors.New("is empty: copy the file of another node, or remove it to have a secret generated for a new cluster")
}

// splitSecretLines splits at LF, CRLF and CR. In a line of random bytes a CR is part of the secret.
func splitSecretLines(text string) []string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		line = strings.TrimRight(line, "\r")
		if utf8.ValidString(line) || isSecretComment(line) {
			lines = append(lines, strings.Split(line, "\r")...)
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}

// trimSecretPadding removes what an editor does not show from both ends: white space, byte order
// marks and other zero-width characters, NUL, and the Ctrl-Z with which Windows' copy ends a file.
func trimSecretPadding(line string) string {
	const misreadBOM = "\u00ef\u00bb\u00bf" // read as Latin-1 and saved as UTF-8
	padding := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || r == 0 || r == 0x1a }
	return strings.TrimFunc(strings.TrimPrefix(strings.TrimLeftFunc(line, padding), misreadBOM), padding)
}

// secretComment matches a line that begins with #, a comment of another common syntax, and a rule
// such as "-----". Base64 can begin with "//" and a password with ";" or "--", so those need white
// space somewhere in the line; random bytes can begin with anything, so they need to be free of
// control characters too.
var secretComment = regexp.MustCompile(`^(#|(//|;|--)\P{Cc}*\s[\P{Cc}\s]*$|[-=*/;_~ ]+$)`)

// pemHeader begins like a comment. Skipping it would make secrets of the lines of a certificate.
const pemHeader = "-----BEGIN "

func isSecretComment(line string) bool {
	line = trimSecretPadding(line)
	return secretComment.MatchString(line) && !strings.HasPrefix(line, pemHeader)
}

// ambiguousSecrets are lines that could be meant literally or not. Either guess would be silent: it
// would split a cluster, or make a secret of text that others know.
var ambiguousSecrets = []struct {
	form *regexp.Regexp
	says string
}{
	{regexp.MustCompile(`\x00`), "contains NUL bytes, as when UTF-16 is appended to UTF-8: save the whole file as UTF-8"},
	{regexp.MustCompile(`\x1b\[[0-9;]*m`), "contains terminal color codes: save the output without color"},
	{regexp.MustCompile(`\x{feff}`), "contains a byte order mark, as when two files are joined: put each secret on a line of its own"},
	{regexp.MustCompile(`^(/\*|<!--|\{#|<#|(?i:rem)|::)(\s|$)|^/\*.*\*/$|^<!--.*-->$`), "looks like a comment of an unsupported kind: begin each comment line with #"},
	{regexp.MustCompile(`^` + pemHeader), "begins a PEM block, whose first line is public: use a line of random characters, such as the output of `openssl rand -hex 32`"},
	{regexp.MustCompile(`^(\{\{.*\}\}|\{%.*%\}|<%.*%>|\$\{.*\}|\$\(.*\)|\$[A-Z]+(_[A-Z]+)+|%[A-Z_]+%|<[\pL _-]+>)$`), "looks like a placeholder that was not filled in: replace it with the secret"},
	{regexp.MustCompile(`\s(#|(//|;)\s)`), "may end in a comment: move the comment to a line of its own"},
	{regexp.MustCompile(`^(".*"|'.*'|“.*”|‘.*’)$`), "is in quotes, which may or may not be part of the secret: write the secret without them"},
	{regexp.MustCompile(`(?i)^(export\s+)?([a-z]+[_.-]?)*(secret|password|token|[_.-]key)(\s*=\s*[^=\s]|:\s)`), "looks like a setting with a name: write the secret alone, without the name"},
}

// checkSecretLine returns an error whose text continues "line N".
func checkSecretLine(line string) error {
	// Random bytes are not text and match a form only by chance. UTF-16 with its mark is not UTF-8 either.
	if utf8.ValidString(line) || strings.Count(line, "\x00") > len(line)/3 {
		for _, a := range ambiguousSecrets {
			if a.form.MatchString(line) {
				return errors.New(a.says)
			}
		}
	}
	if len(line) < minSecretBytes {
		return fmt.Errorf("has %d bytes: each line is a secret of %d bytes or more, or a comment that begins with #", len(line), minSecretBytes)
	}
	return nil
}

// decodeSecretFile converts UTF-16 and UTF-32 to UTF-8, and returns anything else as it is, without a
// leading byte order mark.
func decodeSecretFile(file []byte) (string, error) {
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
	// has no run of them as long as the shortest secret.
	printable := func(b byte) bool { return b >= ' ' && b <= '~' || b == '\r' || b == '\n' }
	var units []uint16
	run := 0
	for unit := range slices.Chunk(file, 2) {
		if len(unit) == 2 && printable(unit[0]) && printable(unit[1]) {
			run += 2
		} else {
			run = 0
		}
		if len(unit) < 2 || run >= minSecretBytes {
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
