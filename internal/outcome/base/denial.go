package base

import (
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/command/permit"
)

// Denial has the fields of the public DeniedError, so that a pointer converts in both directions.
type Denial struct {
	Node   string
	Action permit.Action
	Kind   permit.Kind
	Name   string
	Prefix bool
	Site   string
	Reason string
}

const (
	deniedHead = "permission denied: node "
	deniedVerb = " lacks "
	deniedAll  = " and all names below"
	deniedSite = " at site "
)

// Text describes the denial. quote is applied to names, and text to the other strings.
func (e *Denial) Text(quote, text func(string) string) string {
	s := deniedHead + quote(e.Node) + deniedVerb + text(string(e.Action)+" on "+string(e.Kind))
	if e.Kind != permit.Cluster {
		s += " " + quote(e.Name)
	}
	if e.Prefix {
		s += deniedAll
	}
	if e.Site != "" {
		s += deniedSite + quote(e.Site)
	}
	return s + ": " + text(e.Reason)
}

// ParseDenial reads what Text wrote with strconv.Quote, as far as it has arrived. It returns nil for any other text.
func ParseDenial(s string) *Denial {
	skip := func(word string) (found bool) {
		s, found = strings.CutPrefix(s, word)
		return found
	}

	quoted := func(after string) (value string) {
		if skip(after) {
			q, _ := strconv.QuotedPrefix(s)
			value, _ = strconv.Unquote(q)
			s = s[len(q):]
		}
		return value
	}

	word := func(after string) (value string) {
		if end := 0; skip(after) {
			if end = strings.IndexAny(s, " :"); end < 0 {
				end = len(s)
			}
			value, s = s[:end], s[end:]
		}
		return value
	}

	if !strings.HasPrefix(s, deniedHead) {
		return nil
	}

	e := &Denial{Node: quoted(deniedHead), Action: permit.Action(word(deniedVerb)), Kind: permit.Kind(word(" on "))}
	if e.Kind != permit.Cluster {
		e.Name = quoted(" ")
	}
	e.Prefix = skip(deniedAll)
	e.Site = quoted(deniedSite)
	skip(": ")
	e.Reason = s
	return e
}
