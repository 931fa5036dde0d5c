package placeholder

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/textfile"
)

// comment matches printable text after a # in the forms that a random secret does not take.
var comment = regexp.MustCompile(`^(?:` + strings.Join([]string{
	`(?:""|'')?\s*#\P{Cc}*[\t\pZ][\t\P{Cc}]*`, // # words, or #more words
	`(?:""|'')\s*#\P{Cc}*`,                    // "" #word
	`#+\p{Lu}?\p{Ll}+(?:[_-]\p{Ll}+)+`,        // #joined-words
	`#+\p{Lu}+(?:[_-]\p{Lu}+)+`,               // #JOINED_WORDS
	`#+\p{Lo}{2}\P{Cc}*`,                      // a script without spaces
}, "|") + `)$`)

// IsComment reports whether text is only a comment, which Compose and systemd pass on as the value of a line such as
// "NAME= # required". A random secret that begins with # is none.
func IsComment(text string) bool {
	return utf8.ValidString(text) && comment.MatchString(textfile.Trim(text))
}
