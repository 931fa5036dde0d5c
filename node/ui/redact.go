package ui

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/consensus/once"
)

// Names below once.Prefix contain the idempotency keys of callers, so they count as values.
const hiddenOnceName = once.Prefix + "(hidden)"

func (r request) hides(name string) bool {
	return !r.readValues && strings.HasPrefix(name, once.Prefix)
}

// shown returns a lock's name as the caller may see it.
func (r request) shown(name string) string {
	if r.hides(name) {
		return hiddenOnceName
	}
	return name
}

// checkVisible refuses a name or prefix with which the caller could probe for hidden names.
func (r request) checkVisible(name string) error {
	if r.hides(name) {
		return fmt.Errorf("%w: names below %s are idempotency keys, and are hidden like values", errForbidden, once.Prefix)
	}
	return nil
}

// skipHidden moves a cursor that points among the hidden names past all of them.
func (r request) skipHidden(after string) string {
	if r.hides(after) {
		return once.Prefix + "\xff"
	}
	return after
}

var quotedText = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// redactQuoted removes what a replica's error may quote of the stored data.
func (r request) redactQuoted(text string) string {
	if r.readValues {
		return text
	}
	return quotedText.ReplaceAllLiteralString(text, "(hidden)")
}
