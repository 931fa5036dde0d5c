// Package lockname turns the names that other libraries choose into valid lock names.
package lockname

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode"
	"unicode/utf8"
)

const maxBytes = 256

// Of returns prefix+name. A name that is too long for that, or is not valid text, is replaced by
// "#" and a hash of it. So is one that begins with "#", so that two names never share a result.
func Of(prefix, name string) string {
	if len(prefix)+len(name) <= maxBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, unicode.IsControl) && !strings.HasPrefix(name, "#") {
		return prefix + name
	}
	sum := sha256.Sum256([]byte(name))
	return prefix + "#" + hex.EncodeToString(sum[:16])
}
