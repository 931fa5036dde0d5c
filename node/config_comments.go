package node

import (
	"regexp"
	"strings"
)

// systemd keeps a comment after a value. If the value has quotes, it drops the space before the comment.
var (
	spacedComment = regexp.MustCompile(`\s#|#.*\s`)
	anyComment    = regexp.MustCompile(`\s#|#\s|#[^/\\]*\s|.#[^/\\\d][^/\\]*$`)
)

// Common uses of # that begin no comment.
const (
	hashNumber    = `(^|[^\s#] ?)#\d+\b`                          // build #42
	hashColor     = `[^\s#] ?#[[:xdigit:]]{6}$`                   // red #ff0000
	hashLanguage  = `(^|[\s/\\(,;+])([CF]#|[cf]# \w+[/\\])`       // C# projects
	hashFragment  = `(://[^\s#]*|\.git)#\S+$`                     // repo.git#main
	hashReference = `\w[./:]\pL[^\s#]*#\S+$`                      // team/repo#main
	hashFolder    = hashNumber + `(\)?(\.\w+)?$|\)?( \w+)?[/\\])` // disk #2/data
)

// A comment in a path can start a node without its data, so a path gets fewer exceptions than a label.
var (
	hashesInPath  = regexp.MustCompile(hashFolder + "|" + hashLanguage + "|" + hashFragment)
	hashesInZone  = regexp.MustCompile(hashNumber + "|" + hashFragment)
	hashesInLabel = regexp.MustCompile(hashColor + "|" + hashNumber + "|" + hashLanguage + "|" + hashFragment + "|" + hashReference)
)

// endsInComment reports whether a # seems to begin a comment in value, outside the matches of ordinary.
func endsInComment(value string, ordinary *regexp.Regexp) bool {
	masked := ordinary.ReplaceAllStringFunc(value, func(use string) string { return strings.ReplaceAll(use, "#", "_") })
	return anyComment.MatchString(masked)
}
