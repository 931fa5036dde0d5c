package node

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/operator"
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

	// Sites are other sites in which the prefixes apply too; case is ignored. Such a role may look up
	// the gateways. Service failover needs it.
	Sites []string
}

var (
	errNoRole     = errors.New(access.NoRole)
	errNotInRoles = errors.New("none of the node's roles allows it")
	errNotInSites = errors.New("a role of the node allows it only at home: add the site to its Role.Sites")
	errNoSites    = errors.New("none of the node's roles has Role.Sites, which calls to other sites need")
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
	if errors.Is(err, errNoRole) {
		return err
	}
	if a.findsGateways() {
		return errNoSites
	}
	if a.Site != "" {
		a.Site = ""
		if p.Authorize(a) == nil {
			return errNotInSites
		}
	}
	return err
}

func (a *Access) findsGateways() bool {
	return a.Action == ActionRead && a.Kind == KindService && a.Name == permit.GatewayService && !a.Prefix
}

func (p Policy) load() (*rules, error) {
	if len(p) == 0 {
		return nil, &ConfigError{Field: "Authorize", Reason: "the Policy has no role, so nothing would be allowed: add one with Vote, or leave Authorize unset"}
	}
	for i := range p {
		if mistake := p[i].mistake(); mistake != "" {
			return nil, &ConfigError{Field: "Authorize", Reason: fmt.Sprintf("Policy[%d]: %s", i, mistake)}
		}
	}
	return &rules{authorize: AuthorizeFunc(p.Authorize).ask, digest: p.digest}, nil
}

// mistake describes the first part of r that would silently match nothing, or returns "".
func (r *Role) mistake() string {
	has := func(field, value, advice string) string {
		return field + " has " + display.Quote(value) + ": " + advice
	}

	if len(r.Nodes) == 0 && r.Match == nil {
		return "it selects no node: set Nodes or Match"
	}
	if !r.Vote && !r.Admin && !r.Backup && !r.Monitor && len(r.Read)+len(r.Write)+len(r.Manage)+len(r.Sites) == 0 {
		return `it allows nothing: give prefixes in Read, Write or Manage, where "" is every name`
	}

	for _, name := range r.Nodes {
		if n := strings.TrimSpace(name); n == "" || strings.ContainsAny(strings.TrimSuffix(n, "*"), "*, ") {
			return has("Nodes", name, "give one name in each element, with * only at its end")
		}
	}
	for _, site := range r.Sites {
		if s := strings.TrimSpace(site); s == "" || strings.ContainsAny(s, "*,. ") {
			return has("Sites", site, "give the name of one site in each element")
		}
	}

	for _, kind := range r.Kinds {
		switch kind {
		case KindCluster, KindKey, KindLock, KindElection, KindSemaphore, KindFence, KindCounter, KindLimiter,
			KindQueue, KindBarrier, KindOnce, KindOnceKey, KindSaga, KindService, KindCoordinator, KindShard:
		default:
			return has("Kinds", string(kind), "use the Kind constants of package node")
		}
	}

	for i, prefixes := range [...][]string{r.Read, r.Write, r.Manage} {
		field := [...]string{"Read", "Write", "Manage"}[i]
		for _, prefix := range prefixes {
			if strings.HasSuffix(prefix, "*") {
				return has(field, prefix, `these are prefixes, not patterns: remove the *; "" is every name`)
			}
			if textfile.Trim(prefix) != prefix {
				return has(field, prefix, "it begins or ends with white space or an invisible character")
			}
		}
	}

	return ""
}

func (r *Role) selects(a *Access) bool {
	for _, name := range r.Nodes {
		name = strings.TrimSpace(name) // no node's name has white space
		if start, wild := strings.CutSuffix(name, "*"); name == a.Node || (wild && strings.HasPrefix(a.Node, start)) {
			return true
		}
	}
	return r.Match != nil && a.Certificate != nil && r.Match(a.Certificate)
}

func (r *Role) allows(a *Access) bool {
	if r.Vote || (r.Admin && a.Action != ActionVote) {
		return true
	}
	if a.Site != "" && !slices.ContainsFunc(r.Sites, func(site string) bool { return strings.EqualFold(strings.TrimSpace(site), a.Site) }) {
		return false
	}
	if len(r.Sites) > 0 && a.findsGateways() {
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
