package keytable

import "strings"

// Detach returns the Key of a record in a form that may be stored. A long one is not in a page, and needs no copy.
func Detach(key string) string {
	if len(key) > maxKeyBytes {
		return key
	}
	return strings.Clone(key)
}
