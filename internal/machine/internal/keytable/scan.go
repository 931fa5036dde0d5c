package keytable

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// ScanEntry returns the entry that lists a key below q.Name: the key, or the directory that it is in.
func ScanEntry(q *command.Query, key string) string {
	if q.Kind == command.QueryChildren {
		if i := strings.IndexByte(key[len(q.Name):], '/'); i >= 0 {
			return key[:len(q.Name)+i+1]
		}
	}
	return key
}

// ScanDir reports whether an entry is a directory.
func ScanDir(q *command.Query, name string) bool {
	return q.Kind == command.QueryChildren && strings.HasSuffix(name, "/")
}

// ScanFirst returns where the keys of a scan begin. A key with the name of the directory is not in it.
func ScanFirst(q *command.Query) string {
	if q.Kind == command.QueryChildren {
		return q.Name + "\x00"
	}
	return q.Name
}

// ScanBehind returns the first key that can follow an entry. For a directory, it has the byte after "/".
func ScanBehind(q *command.Query, name string) string {
	if ScanDir(q, name) {
		return name[:len(name)-1] + string('/'+1)
	}
	return name + "\x00"
}
