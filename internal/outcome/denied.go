package outcome

import (
	"errors"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
)

// ErrDenied reports that Authorize refused a request. Nothing happened. The error is a *DeniedError.
var ErrDenied = errors.New("permission denied")

// DeniedError says which permission was missing. It Is [ErrDenied].
type DeniedError struct {
	Node   string        // that made the request
	Action permit.Action // such as "write"
	Kind   permit.Kind   // such as "key"
	Name   string        // empty for the kind "cluster"
	Prefix bool          // the request was for every name that begins with Name
	Site   string        // empty for this cluster
	Reason string        // the text of Authorize's error
}

// Error names the node and the permission.
func (e *DeniedError) Error() string { return e.format(display.Quote, display.Text) }

// Is reports whether target is ErrDenied.
func (e *DeniedError) Is(target error) bool { return target == ErrDenied }

// DeniedText returns the refusal as it travels: as text, which is all that the first release can show.
func DeniedText(e *DeniedError) string {
	return e.format(strconv.Quote, func(s string) string { return s })
}

const (
	deniedHead = "permission denied: node "
	deniedVerb = " lacks "
	deniedAll  = " and all names below"
	deniedSite = " at site "
)

func (e *DeniedError) format(quote, text func(string) string) string {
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

// ParseDenied reads what DeniedText wrote, as far as it has arrived. It returns nil for any other text.
func ParseDenied(s string) *DeniedError {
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
	e := &DeniedError{Node: quoted(deniedHead), Action: permit.Action(word(deniedVerb)), Kind: permit.Kind(word(" on "))}
	if e.Kind != permit.Cluster {
		e.Name = quoted(" ")
	}
	e.Prefix = skip(deniedAll)
	e.Site = quoted(deniedSite)
	skip(": ")
	e.Reason = s
	return e
}

// deniedMark in Result.N tells a refusal from the state machine's Invalid, whose N is 0.
const deniedMark = 403

// DeniedResult returns the refusal as the answer to a command or a query. To the first release it is
// ErrInvalid with the same text.
func DeniedResult(e *DeniedError) command.Result {
	return command.Result{Code: command.Invalid, N: deniedMark, Body: []byte(DeniedText(e))}
}

// DeniedIn returns the refusal that r carries, or nil.
func DeniedIn(r *command.Result) *DeniedError {
	if r.Code != command.Invalid || r.N != deniedMark {
		return nil
	}
	return ParseDenied(string(r.Body))
}
