package policyfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// The actions that a role can have.
var (
	OnNames   = []permit.Action{permit.Read, Submit, permit.Work, permit.Write, permit.Manage}
	OnCluster = []permit.Action{permit.Monitor, permit.Backup, permit.Admin, permit.Vote}
)

// Parse reads a policy. It refuses whatever would silently match nothing, or something else than was meant.
func Parse(text string) (*Policy, error) {
	p := &Policy{}
	return p, conffile.Parse(text, "roles", func(roles conffile.Value) error {
		votes := false
		err := roles.Pairs(func(name string, key, value conffile.Value) error {
			r := &Role{Name: name, Line: key.Line()}
			switch err := value.Fields(r.fields()); {
			case err != nil:
				return err
			case r.nodes == nil:
				return key.Errorf("role %s has no nodes: add them, or write nodes: []", display.Quote(name))
			}
			if err := r.refuseExclusions(); err != nil {
				return err
			}
			votes = votes || (len(r.nodes) > 0 && slices.ContainsFunc(r.grants, func(g Grant) bool { return g.action == permit.Vote }))
			p.Roles = append(p.Roles, r)
			return nil
		})
		if err == nil && !votes {
			return roles.Errorf(`no node may vote: give the voters a role with "vote: true"`)
		}
		return err
	})
}

func (r *Role) fields() conffile.Fields {
	fields := conffile.Fields{
		"nodes": func(v conffile.Value) error {
			// An empty list is allowed, while nil means that the key is missing.
			r.nodes = []pattern{}
			return conffile.ListInto(&r.nodes, nodePattern)(v)
		},
		"sites": func(v conffile.Value) error {
			err := conffile.ListInto(&r.sites, siteName)(v)
			if len(r.sites) > 0 {
				r.grant(v, permit.Read, permit.Service, permit.GatewayService)
			}
			return err
		},
	}

	for _, action := range OnCluster {
		fields[string(action)] = func(v conffile.Value) error {
			var granted bool
			err := conffile.Into(&granted, setting.Bool)(v)
			if granted {
				r.grant(v, action, permit.Cluster, "")
			}
			return err
		}
	}

	for _, action := range OnNames {
		fields[string(action)] = func(list conffile.Value) error {
			return list.Each(func(v conffile.Value) error { return r.readEntry(v, action) })
		}
	}

	return fields
}

func (r *Role) grant(at conffile.Value, action permit.Action, kind permit.Kind, names pattern) {
	r.grants = append(r.grants, Grant{r.Name, at.Line(), action, kind, names})
}

// readEntry reads "NAME" or "KIND: NAMES".
func (r *Role) readEntry(v conffile.Value, action permit.Action) error {
	if !v.IsMapping() {
		return r.readName(v, action, "")
	}
	return v.Pairs(func(name string, key, names conffile.Value) error {
		kind, err := ParseKind(name)
		if err != nil {
			return key.Errorf("%w", err)
		}
		return names.Each(func(v conffile.Value) error { return r.readName(v, action, kind) })
	})
}

func (r *Role) readName(v conffile.Value, action permit.Action, kind permit.Kind) error {
	name, err := v.Text()
	if err != nil {
		return err
	}
	if advice := mistake(name, kind, v.Quoted()); advice != "" {
		return v.Errorf("%s: %s", display.Quote(name), advice)
	}
	if action == Submit || action == permit.Work {
		if kind != "" && kind != permit.Queue {
			return v.Errorf("%s is only for queues: use write for the kind %s", action, kind)
		}
		kind = permit.Queue
	}
	if kind == permit.Service { // the catalogue ignores case
		name = strings.ToLower(name)
	}
	r.grant(v, action, kind, pattern(name))
	return nil
}

// mistake returns what to write instead of name, or "".
func mistake(name string, kind permit.Kind, quoted bool) string {
	head, rest, colon := strings.Cut(name, ":")
	_, noKind := ParseKind(head)
	stem, wild := strings.CutSuffix(name, "*")
	logical := permit.Access{Action: permit.Read, Kind: permit.Key, Name: stem, Prefix: wild}.AppendLogical(nil)
	switch {
	case name == "":
		return `write "*" for every name`
	case strings.Contains(stem, "*"):
		return "a * can only stand at the end"
	case strings.HasSuffix(name, "/"):
		return "that is one exact name: add a * for all names below it"
	case len(logical) == 1 && logical[0].Kind != permit.Key:
		return fmt.Sprintf(`reserved names are granted by their kind: write "%s: NAME"`, logical[0].Kind)
	case kind == permit.Service && strings.Trim(strings.ToLower(stem), "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return "a service's name has only ASCII letters, digits and hyphens"
	case quoted:
		return ""
	case several(name):
		return "write several names as [a, b], or put this one in quotes"
	case colon && kind == "" && noKind == nil:
		return fmt.Sprintf("write %s: %s with a space for that kind, or put the name in quotes", head, display.Name(rest))
	}
	return ""
}

func several(text string) bool {
	return strings.ContainsAny(text, ",;") || strings.ContainsFunc(text, textfile.IsPadding)
}

func nodePattern(name string) (pattern, error) {
	if name == "" || several(name) || strings.Contains(strings.TrimSuffix(name, "*"), "*") {
		return "", errors.New("list the nodes as [a, b-*], with * only at the end of a name")
	}
	return pattern(name), nil
}

func siteName(name string) (string, error) {
	if name == "" || several(name) || strings.ContainsAny(name, "*.") {
		return "", errors.New("list the sites by name, as [a, b]")
	}
	return strings.ToLower(name), nil
}

// grantedAs has the features that have no kind of their own.
var grantedAs = map[string]permit.Kind{
	"schedule": permit.Queue, "cron": permit.Queue, "task": permit.Queue, "outbox": permit.Key, "mirror": permit.Key, "kv": permit.Key,
	"latch": permit.Barrier, "mutex": permit.Lock, "twophase": permit.Coordinator,
}

// ParseKind reads a kind of names, in the singular or plural.
func ParseKind(text string) (permit.Kind, error) {
	singular := strings.TrimSuffix(strings.ToLower(text), "s")
	var known []string
	for _, kind := range permit.Kinds() {
		if strings.TrimSuffix(string(kind), "s") == singular {
			return kind, nil
		}
		known = append(known, string(kind))
	}
	if kind, ok := grantedAs[singular]; ok {
		return "", fmt.Errorf("%s is granted through the kind %s", display.Quote(text), kind)
	}
	return "", conffile.Unknown("kind", text, known)
}
