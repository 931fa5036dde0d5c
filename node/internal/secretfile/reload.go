package secretfile

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"

	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
)

// Follow passes the secrets to apply whenever they change, until stop is called. files and name are
// as for [conffile.File.Follow].
func (s *Set) Follow(files *conffile.Files, name string, log *slog.Logger, apply func([][]byte) error) (stop func()) {
	return s.file.Follow(files, name, log, func(next content) error {
		old, secrets := s.Current(), secretsIn(next.lines)
		if last := next.lines[len(next.lines)-1]; cutOff(next.raw, last.secret, old) {
			return fmt.Errorf("line %d ends in the middle of a current secret, "+
				"as if the file was cut off: if it is complete, end it with a line break", last.number)
		}
		if slices.EqualFunc(secrets, old, bytes.Equal) {
			return nil
		}
		if err := apply(secrets); err != nil {
			return err
		}
		s.current.Store(&secrets)
		log := log.With("file", s.path)
		warnOfSecrets(next.lines, log)
		if !has(old, secrets[0]) {
			log.Warn("the first secret of the file is new to this node: nodes that do not have it yet refuse this one; " +
				"to rotate without an outage, add it as a second line on all nodes first")
		}
		log.Info("the secret file was reloaded", "secrets", len(secrets), "first_changed", !bytes.Equal(secrets[0], old[0]))
		return nil
	})
}

func has(secrets [][]byte, secret []byte) bool {
	return slices.ContainsFunc(secrets, func(s []byte) bool { return bytes.Equal(s, secret) })
}

// cutOff reports whether file ends with only the beginning of a current secret, as on a full disk.
func cutOff(file, last []byte, current [][]byte) bool {
	text, _ := textfile.Decode(file) // it has parsed
	return bytes.HasSuffix([]byte(text), last) && !has(current, last) &&
		slices.ContainsFunc(current, func(s []byte) bool { return bytes.HasPrefix(s, last) })
}
