package node

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/access"
)

// Policy is a ready-made [Config].Authorize: it allows what any of a node's roles allows, and
// nothing else. Do not change it while a node uses it.
//
//	cfg.Authorize = node.Policy{
//		{Nodes: []string{"core-*"}, Vote: true},
//		{Nodes: []string{"billing-*"}, Write: []string{"billing/"}, Read: []string{"config/"}},
//	}
type Policy []Role

// Role gives permissions to the nodes that Nodes or Match selects.
type Role struct {
	// Nodes are node names. One that ends in "*" selects every name that begins with the rest.
	Nodes []string

	// Match selects nodes by their certificate. It is not called without [Config].TLS.
	Match func(*x509.Certificate) bool

	// Vote allows everything, because a voter or standby has the whole state and can change it.
	Vote bool

	// Admin allows everything but voting.
	Admin bool

	// Backup allows backups, which contain all data, and what Monitor allows.
	Backup bool

	// Monitor allows reports, status and the list of sessions. They show names, but no values.
	Monitor bool

	// Read, Write and Manage are prefixes of names; "" is every name. Write also allows reading
	// and working on tasks. Manage allows all four actions.
	Read, Write, Manage []string

	// Kinds limits the prefixes to these kinds of names. Default: all kinds.
	Kinds []Kind

	// Sites are other sites in which the prefixes apply too. Such a role may look up the gateways.
	Sites []string
}

// gatewayService is site.GatewayService.
const gatewayService = "clatter-gateway"

var (
	errNoRole     = errors.New("the policy gives this node no role")
	errNotInRoles = errors.New("none of the node's roles allows it")
)

// Authorize returns nil if one of the node's roles allows a.
func (p Policy) Authorize(a Access) error {
	err := errNoRole
	for i := range p {
		if role := &p[i]; role.selects(&a) {
			if role.allows(&a) {
				return nil
			}
			err = errNotInRoles
		}
	}
	return err
}

func (p Policy) checker(c *Config, name string) (access.Checker, error) {
	if len(p) == 0 {
		return nil, &ConfigError{Field: "Authorize", Reason: "the Policy has no role, so nothing would be allowed: add one with Vote, or leave Authorize unset"}
	}
	return AuthorizeFunc(p.Authorize).checker(c, name)
}

func (r *Role) selects(a *Access) bool {
	for _, name := range r.Nodes {
		name = strings.TrimSpace(name) // no node's name has white space
		if start, wild := strings.CutSuffix(name, "*"); name == a.Node || wild && strings.HasPrefix(a.Node, start) {
			return true
		}
	}
	return r.Match != nil && a.Certificate != nil && r.Match(a.Certificate)
}

func (r *Role) allows(a *Access) bool {
	if r.Vote || r.Admin && a.Action != ActionVote {
		return true
	}
	if a.Site != "" && !slices.Contains(r.Sites, a.Site) {
		return false
	}
	if len(r.Sites) > 0 && a.Action == ActionRead && a.Kind == KindService && a.Name == gatewayService && !a.Prefix {
		return true
	}
	within := func(prefixes []string) bool {
		return (len(r.Kinds) == 0 || slices.Contains(r.Kinds, a.Kind)) &&
			slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(a.Name, prefix) })
	}
	switch a.Action {
	case ActionBackup:
		return r.Backup
	case ActionMonitor:
		return r.Backup || r.Monitor
	case ActionRead:
		return within(r.Read) || within(r.Write) || within(r.Manage)
	case ActionWrite, ActionWork:
		return within(r.Write) || within(r.Manage)
	case ActionManage:
		return within(r.Manage)
	}
	return false
}
