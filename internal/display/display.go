// Package display prepares text that came from a user or a peer for errors, log messages, HTTP
// responses and terminals. The result cannot start a new line, control a terminal or reorder the
// text around it. Apply it where text is shown, and keep the exact text in fields and in storage.
package display

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxName  = 256  // bytes of a name that are shown in full: the longest valid name
	nameHead = 64   // bytes that are shown of a longer one
	maxText  = 4096 // bytes of a text that are shown
)

// Quote returns a name or a key as a Go string literal, like %q. Of one that is longer than 256
// bytes it returns the beginning and the length.
func Quote(s string) string {
	if len(s) <= maxName {
		return strconv.Quote(s)
	}
	return strconv.Quote(head(s, nameHead)) + omitted(s)
}

// Name is Quote without the quotation marks, for an identifier that is shown bare.
func Name(s string) string {
	if len(s) <= maxName {
		return escape(s)
	}
	return escape(head(s, nameHead)) + omitted(s)
}

// Text returns free text, such as a label, a reason or an error message, as one line. Unsafe
// characters and invalid UTF-8 become Go escape sequences; all other text is unchanged. Of a text
// that is longer than 4096 bytes it returns the beginning and the length.
func Text(s string) string {
	if len(s) > maxText {
		return escape(head(s, maxText)) + omitted(s)
	}
	return escape(s)
}

// Error returns an error that wraps err and whose message is the Text of err's. It is nil for nil.
func Error(err error) error {
	if err == nil {
		return nil
	}
	return textError{err}
}

type textError struct{ err error }

func (e textError) Error() string { return Text(e.err.Error()) }
func (e textError) Unwrap() error { return e.err }

// JSON escapes the unsafe characters that encoding/json leaves in strings. The result decodes to
// the same value. doc is the output of json.Marshal.
func JSON(doc []byte) []byte {
	out := make([]byte, 0, len(doc))
	for _, r := range string(doc) {
		if unsafe(r) {
			out = fmt.Appendf(out, `\u%04x`, r) // every unsafe character is below U+10000
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// unsafe reports whether r is a control character, a line or paragraph separator, or overrides the
// direction of text. Joiners and direction marks are part of ordinary writing and are safe.
func unsafe(r rune) bool {
	return unicode.IsControl(r) || ('\u2028' <= r && r <= '\u202e') || ('\u2066' <= r && r <= '\u2069')
}

func escape(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, unsafe) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		char := s[:size]
		if unsafe(r) || (r == utf8.RuneError && size == 1) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		s = s[size:]
	}
	return b.String()
}

// head returns at most n bytes of s, which is longer, without splitting a character.
func head(s string, n int) string {
	for cut := n; cut > n-utf8.UTFMax; cut-- {
		if utf8.RuneStart(s[cut]) {
			return s[:cut]
		}
	}
	return s[:n]
}

func omitted(s string) string { return "... (" + strconv.Itoa(len(s)) + " bytes)" }
