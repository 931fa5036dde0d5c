package setting

import (
	"errors"
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/placeholder"
)

var errComment = errors.New("a comment stands in place of its value: give a value or remove the variable, " +
	"and put the comment on a line of its own; write a path that begins with # as ./#name")

// commentStart matches a # at the start of an otherwise empty value. A number such as #3 is a value.
var commentStart = regexp.MustCompile(`^(""|'')?\s*#(\D|$)`)

// CheckNoComment refuses the value of a flag's variable if it is only a comment, which Compose and systemd pass on
// for a line such as "NAME= # optional". The error does not quote the value.
func CheckNoComment(flag, value string) error {
	switch {
	case flag == "secret" || flag == "site-secret" || flag == "backup-key":
		return nil // node.Start checks these, wherever they come from
	case (flag == "mirror" || strings.HasPrefix(flag, "export-")) && !placeholder.IsComment(value):
		return nil // the name of a key or queue may begin with #
	case commentStart.MatchString(textfile.Trim(value)):
		return errComment
	}
	return nil
}
