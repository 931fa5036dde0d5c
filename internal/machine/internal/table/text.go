package table

import "strings"

// Prefix cuts a text to n bytes at the end of a rune, and does not keep the rest alive.
func Prefix(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.Clone(strings.ToValidUTF8(s[:n], ""))
}
