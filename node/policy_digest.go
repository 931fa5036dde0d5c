package node

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node/internal/operator"
)

func (AuthorizeFunc) digest() string { return operator.PolicyFunc }

// digest identifies the policy whatever the order of its roles and lists. Nodes of different releases
// compare it, so a field that is not set must add nothing. Of Match it sees only whether it is set.
func (p Policy) digest() string {
	roles := make([]string, len(p))
	for i := range p {
		r := &p[i]
		var parts []string
		add := func(field string, clean func(string) string, values ...string) {
			for _, v := range values {
				parts = append(parts, fmt.Sprintf("%s=%q", field, clean(v)))
			}
		}
		add("Nodes", strings.TrimSpace, r.Nodes...)
		add("Sites", func(s string) string { return strings.ToLower(strings.TrimSpace(s)) }, r.Sites...)
		add("Read", strings.Clone, r.Read...)
		add("Write", strings.Clone, r.Write...)
		add("Manage", strings.Clone, r.Manage...)
		for _, kind := range r.Kinds {
			add("Kinds", strings.Clone, string(kind))
		}
		for field, set := range map[string]bool{"Match": r.Match != nil, "Vote": r.Vote, "Admin": r.Admin, "Backup": r.Backup, "Monitor": r.Monitor} {
			if set {
				parts = append(parts, field)
			}
		}
		roles[i] = joinSet(parts, " ")
	}
	sum := sha256.Sum256([]byte(joinSet(roles, "\n")))
	return fmt.Sprintf("%x", sum[:6])
}

func joinSet(elements []string, separator string) string {
	slices.Sort(elements)
	return strings.Join(slices.Compact(elements), separator)
}
