package machine

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keytable"
)

// readRange answers QueryRange. Unlike the pages of a scan, each answer stands alone.
func (t *keys) readRange(q *command.Query, lapsed *lapse, now command.Rev) command.Result {
	p := page{limit: q.Limit}
	visit := func(r *record) bool {
		switch {
		case !strings.HasPrefix(r.Key, q.Name):
			return false
		case lapsed.has(r):
		case p.add(r.KeyEntry, true):
			p.Entries = append(p.Entries, r.KeyEntry)
		default:
			p.After = r.Key
		}
		return !p.More
	}
	end := keytable.PrefixEnd(q.Name)
	if end == "" || (q.After != "" && q.After < end) {
		end = q.After
	}
	switch {
	case q.N == 0:
		t.byName.From(0, max(q.Name, q.After))(visit)
	case end == "":
		t.byName.Before(1, "")(visit) // all keys have rank 0
	default:
		t.byName.Before(0, end)(visit)
	}
	return command.Result{Rev: now, Body: command.Append(make([]byte, 0, p.size), &p.KeyList)}
}
