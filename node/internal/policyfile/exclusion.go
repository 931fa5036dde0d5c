package policyfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// refuseExclusions returns an error if a pattern of the role seems meant to narrow another one. A role only
// adds permissions, so it would allow what its author wants to forbid. Such a pattern is still a valid name
// where there is nothing to narrow.
func (r *Role) refuseExclusions() error {
	refuse := func(line int, p pattern) error {
		return fmt.Errorf("line %d: %s looks like an exclusion, but a role can only allow: list only what it allows, "+
			"or move the pattern to a role of its own if the name really begins so", line, display.Quote(string(p)))
	}
	for _, p := range r.nodes {
		if slices.ContainsFunc(r.nodes, p.seemsToNarrow) {
			return refuse(r.Line, p)
		}
	}
	for _, g := range r.grants {
		if g.names.negated() && slices.ContainsFunc(r.grants, g.seemsToNarrow) {
			return refuse(g.Line, g.names)
		}
	}
	return nil
}

// seemsToNarrow reports whether g reads as an exception from wider, which is about the same kind of names.
// Real names begin with "-" or "^" too often to suspect one under another action.
func (g *Grant) seemsToNarrow(wider Grant) bool {
	sameKind := g.kind == wider.kind || g.kind == "" || wider.kind == ""
	return sameKind && g.names.seemsToNarrow(wider.names) && (g.action == wider.action || g.names[0] == '!')
}

// negated reports whether p begins with a sign that other programs use for exclusions.
func (p pattern) negated() bool { return strings.IndexAny(string(p), "!^-") == 0 }

// seemsToNarrow reports whether p reads as an exception from wider. After "!", the name may be meant
// relative to wider, as in a .gitignore file.
func (p pattern) seemsToNarrow(wider pattern) bool {
	if !p.negated() || wider.negated() || !strings.HasSuffix(string(wider), "*") {
		return false
	}
	return p[0] == '!' || wider.covers(strings.TrimSpace(string(p[1:])), false)
}
