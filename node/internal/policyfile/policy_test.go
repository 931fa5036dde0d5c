package policyfile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/node/internal/policyfile"
)

const head = "roles:\n  core: {nodes: core-*, vote: yes}\n  app:\n    nodes: [app]\n"

func TestAMistakeIsNamedWithItsLine(t *testing.T) {
	for line, want := range map[string]string{
		"    wirte: [a]":                  "did you mean write?",
		"    nodes: [b]":                  "already on line 4",
		"  app: {nodes: b}":               "already on line 3",
		"  other: {read: a}":              "has no nodes",
		"  other: {nodes: a*b}":           "only at the end",
		"    read:":                       "a value is missing",
		"    read: [*]":                   "needs quotes",
		"    read: [*x]":                  "unknown anchor",
		"    read: [a, b":                 "invalid YAML",
		"   read: [a]":                    "indentation",
		"\tread: [a]":                     "not tabs",
		"    read: [caf\xe9]":             "as UTF-8",
		"    read:\u00a0a":                "no-break space",
		"    read: [service: a.b]":        "digits and hyphens",
		"    read: a, b":                  "several names",
		"    read: [a/]":                  "add a *",
		"    read: ['']":                  "every name",
		"    read: [a/*/b]":               "only stand at the end",
		"    read: [“a”]":                 "typographic",
		"    read: [\u200ba]":             "invisible",
		"    read: !secret/*":             "YAML tag",
		"    read: &x [*x]":               "aliases",
		"    read: [service:a]":           "with a space",
		"    read: [sevrice: a]":          "did you mean service?",
		"    read: [schedules: a]":        "the kind queue",
		"    read: [clatter.saga/order*]": `"saga: NAME"`,
		"    submit: [key: a]":            "only for queues",
		"    admin: maybe":                "true or false",
		"    sites: ['*']":                "by name",
		"--- {roles: {}}":                 "second document",
	} {
		_, err := policyfile.Parse(head + line + "\n\n# the end\n")
		assert.ErrorContains(t, err, "line 5: ", line)
		assert.ErrorContains(t, err, want, line)
	}
	_, err := policyfile.Parse(strings.Replace(head, "yes", "no", 1))
	require.ErrorContains(t, err, "no node may vote")
}

func TestEachGrantAllowsItsActionsAndNoOthers(t *testing.T) {
	for grant, want := range map[string]string{
		"read: q": "read", "work: q": "read work", "write: '*'": "read write work", "manage: '*'": "read write work manage",
		"submit: q": "", "write: {lock: q}": "", "write: [Q, qq*]": "", "admin: false": "", "monitor: true": "monitor", "backup: true": "monitor backup",
		"admin: true": "read write work manage monitor backup admin",
	} {
		p, err := policyfile.Parse(head + "    " + grant)
		require.NoError(t, err)
		var allowed []string
		for i, action := range access.Actions[:8] {
			q := access.Question{Node: "app", Action: action, Kind: permit.Cluster}
			if i < 4 {
				q.Kind, q.Name = permit.Queue, "q"
			}
			if p.Authorize(q) == nil {
				allowed = append(allowed, string(action))
			}
			if q.Site = "nyc"; grant != "admin: true" {
				require.Error(t, p.Authorize(q))
			}
			q.Node, q.Site = "app2", ""
			require.ErrorContains(t, p.Authorize(q), "no role")
		}
		require.Equal(t, want, strings.Join(allowed, " "), grant)
	}
}

func TestTheDigestDependsOnlyOnThePermissions(t *testing.T) {
	digest := func(text string) string {
		p, err := policyfile.Parse(text)
		require.NoError(t, err)
		return p.Digest()
	}
	want := digest(head + "    read: [a, service: B]")
	require.Equal(t, "e245c93fc587", want, "nodes of different releases must agree")
	require.Equal(t, want, digest("roles: {x: {read: [services: [b], a, a], nodes: app}, y: {vote: true, nodes: [core-*]}}"))
	for _, other := range []string{"read: [a*, service: b]", "read: [a, b]", "write: [a, service: b]"} {
		require.NotEqual(t, want, digest(head+"    "+other))
	}
}

func FuzzAnErrorHasALine(f *testing.F) {
	f.Add(head + "    write: &w [a/*, saga: [b]]\n    read: *w\n    sites: nyc\n")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := policyfile.Parse(text); err != nil {
			require.True(t, strings.HasPrefix(err.Error(), "line "), err)
		}
	})
}
