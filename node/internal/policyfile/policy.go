// Package policyfile parses a policy file and gives its verdicts. docs/operate/permissions.md has the format.
package policyfile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command/permit"
)

// Submit is the part of [permit.Write] that adds tasks to a queue.
const Submit permit.Action = "submit"

// Policy allows what any of a node's roles allows. It never changes.
type Policy struct{ Roles []*Role }

// Role gives its grants to some nodes.
type Role struct {
	Name   string
	Line   int
	nodes  []pattern
	sites  []string
	grants []Grant
}

// Grant is one permission of a role.
type Grant struct {
	Role   string
	Line   int
	action permit.Action
	kind   permit.Kind // "" for all kinds of names
	names  pattern
}

// pattern is a name, or a prefix followed by "*".
type pattern string

// covers reports whether p matches name, or with all set, everything that begins with it.
func (p pattern) covers(name string, all bool) bool {
	if prefix, wild := strings.CutSuffix(string(p), "*"); wild {
		return strings.HasPrefix(name, prefix)
	}
	return !all && name == string(p)
}

// String returns the permission without its role and line.
func (g *Grant) String() string {
	switch g.kind {
	case permit.Cluster:
		return string(g.action)
	case "":
		return fmt.Sprintf("%s on %q", g.action, g.names)
	}
	return fmt.Sprintf("%s on %s %q", g.action, g.kind, g.names)
}

func (g *Grant) allows(q *access.Question) bool {
	switch {
	case g.action == permit.Vote:
		return true
	case g.action == permit.Admin:
		return q.Action != permit.Vote
	case g.kind == permit.Cluster:
		return q.Action == g.action || q.Action == permit.Monitor
	case g.kind != "" && g.kind != q.Kind, !g.names.covers(q.Name, q.Prefix):
		return false
	case g.action == Submit:
		return q.Submits
	}
	ascending := []permit.Action{permit.Read, permit.Work, permit.Write, permit.Manage}
	return slices.Contains(ascending[:slices.Index(ascending, g.action)+1], q.Action)
}

// Selects reports whether a node has the role.
func (r *Role) Selects(node string) bool {
	return slices.ContainsFunc(r.nodes, func(p pattern) bool { return p.covers(node, false) })
}

// Find returns the first grant that allows q, or nil.
func (p *Policy) Find(q access.Question) *Grant {
	for _, r := range p.Roles {
		if !r.Selects(q.Node) {
			continue
		}
		inSite := q.Site == "" || slices.Contains(r.sites, strings.ToLower(q.Site))
		for i := range r.grants {
			if g := &r.grants[i]; (inSite || g.action == permit.Vote || g.action == permit.Admin) && g.allows(&q) {
				return g
			}
		}
	}
	return nil
}

// MayVote reports whether a node may be a voter or standby.
func (p *Policy) MayVote(node string) bool {
	return p.Find(access.Question{Node: node, Action: permit.Vote, Kind: permit.Cluster}) != nil
}

// Authorize returns nil if q is allowed, and otherwise the reason. That goes to the caller, so it tells
// only of the caller's own roles.
func (p *Policy) Authorize(q access.Question) error {
	if p.Find(q) != nil {
		return nil
	}

	// If a grant almost fits, the refusal names it, because that shows what to correct.
	atHome, oneName, submit := q, q, q
	atHome.Site, oneName.Prefix, submit.Submits = "", false, true
	for _, near := range []struct {
		q     access.Question
		limit string
	}{
		{atHome, "it only at home: add the site to its sites"},
		{oneName, "only that exact name: a scan or watch needs a prefix, which ends in *"},
		{submit, "only submitting to that queue"},
	} {
		if g := p.Find(near.q); g != nil {
			return fmt.Errorf("role %q (line %d) allows %s", g.Role, g.Line, near.limit)
		}
	}

	var roles []string
	for _, r := range p.Roles {
		if r.Selects(q.Node) {
			roles = append(roles, fmt.Sprintf("%q (line %d)", r.Name, r.Line))
		}
	}
	switch {
	case roles == nil:
		return errors.New(access.NoRole)
	case q.Action == permit.Read && q.Kind == permit.Service && q.Name == permit.GatewayService:
		return errors.New("none of the node's roles has sites, which calls to other sites need")
	}
	return errors.New("none of the node's roles allows it: " + strings.Join(roles, ", "))
}

// Digest identifies the policy whatever its layout, order, comments and names of roles. Nodes of
// different releases compare it.
func (p *Policy) Digest() string {
	var roles []string
	for _, r := range p.Roles {
		var grants []string
		for _, g := range r.grants {
			grants = append(grants, fmt.Sprintf("%s %s %x", g.action, g.kind, g.names))
		}
		roles = append(roles, fmt.Sprintf("%x %x %s", set(r.nodes), set(r.sites), set(grants)))
	}
	sum := sha256.Sum256([]byte(strings.Join(set(roles), "\n")))
	return fmt.Sprintf("%x", sum[:6])
}

func set[T ~string](elements []T) []T { return slices.Compact(slices.Sorted(slices.Values(elements))) }
