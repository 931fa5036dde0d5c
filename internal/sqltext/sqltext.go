// Package sqltext prepares names for SQL statements that must work with every driver and dialect,
// which write parameters and quoted identifiers differently.
package sqltext

import (
	"fmt"
	"regexp"
	"strings"
)

var tableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,62}(\.[A-Za-z_][A-Za-z0-9_]{0,62})?$`)

// IsTableName reports whether s is an identifier, optionally with a schema, that has nothing to quote.
func IsTableName(s string) bool { return tableName.MatchString(s) }

// Escape writes each byte other than a-z, 0-9 and . _ / - as %xx. The result is safe inside a string
// literal, and no collation takes two results for equal. It is stored, so it must never change.
func Escape(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') || strings.IndexByte("._/-", c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02x", c)
		}
	}
	return b.String()
}
