package memwatch

import (
	"errors"
	"io/fs"
	"syscall"
)

// lastContents is a file system in which a file that exists but cannot be read has its previous contents.
type lastContents struct {
	fs.FS
	read map[string][]byte

	// incomplete is set when a file without previous contents fails for a reason that may pass.
	incomplete bool
}

// ReadFile implements [fs.ReadFileFS]. The caller must not change the result.
func (l *lastContents) ReadFile(name string) ([]byte, error) {
	text, err := fs.ReadFile(l.FS, name)
	previous, known := l.read[name]
	switch {
	case err == nil:
		if l.read == nil {
			l.read = map[string][]byte{}
		}
		l.read[name] = text
	case errors.Is(err, fs.ErrNotExist):
		delete(l.read, name)
	case known:
		return previous, nil
	case isShortage(err):
		l.incomplete = true
	}
	return text, err
}

// isShortage reports whether an error is likely to pass. Any other may last, as in a sandbox that hides a file, and
// waiting for that file would leave the node without any limit.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}
