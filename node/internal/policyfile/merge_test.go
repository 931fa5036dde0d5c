package policyfile_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/policyfile"
)

func TestAMergeKeyAddsTheKeysThatAreNotSet(t *testing.T) {
	const bases = head + "  a: &a {nodes: [], read: a, write: a}\n  b: &b {<<: *a, write: b, work: b}\n"
	for merged, plain := range map[string]string{
		"{<<: *a, nodes: x}":                  "{nodes: x, read: a, write: a}",
		"{nodes: x, read: [], <<: *a}":        "{nodes: x, write: a}",
		"{<<: *b, nodes: x}":                  "{nodes: x, read: a, write: b, work: b}",
		"{<<: [*a, *b], nodes: x}":            "{nodes: x, read: a, write: a, work: b}",
		"{nodes: x, read: {<<: {lock: one}}}": "{nodes: x, read: {lock: one}}",
	} {
		got, err := policyfile.Parse(bases + "  x: " + merged)
		require.NoError(t, err, merged)
		want, err := policyfile.Parse(bases + "  x: " + plain)
		require.NoError(t, err, plain)
		assert.Equal(t, want.Digest(), got.Digest(), merged)
	}
	for role, want := range map[string]string{
		"{<<: *a, <<: *b}":  "is repeated",
		"{<<: [a]}":         `"key: value"`,
		"&x {<<: *x}":       "aliases",
		"{<<: {wirte: []}}": "did you mean write?",
	} {
		_, err := policyfile.Parse(bases + "  x: " + role)
		assert.ErrorContains(t, err, "line 7: ", role)
		assert.ErrorContains(t, err, want, role)
	}
}

func TestAPatternThatLooksLikeAnExclusionIsRefused(t *testing.T) {
	for _, line := range []string{
		`    read: ['*', '!secret/*']`,
		`    read: ["!secret", app/*]`,
		`    read: ['*', '! secret/*']`,
		`    read: [app/*, -app/secret/*]`,
		`    read: [lock: ['*', ^secret]]`,
		`    read: ['*', !secret/* ]`,
		`    read: [é*, ! secret/*]`,
		`    read: ['*', &s ! secret/*]`,
		`    read: ! secret/*`,
		`  web: {read: '*', write: '!secret/*', nodes: web}`,
		`  web: {nodes: [web-*, '!web-canary']}`,
	} {
		for _, end := range []string{"\n", "\r\n"} {
			_, err := policyfile.Parse("# one" + end + head + line + end)
			assert.ErrorContains(t, err, "line 6: ", line)
			assert.ErrorContains(t, err, "exclu", line)
		}
	}
	for _, line := range []string{
		`    read: ['!odd/*', '!other/*', exact]`, `    read: [app/*, -tmp/*] # ! no`, `    read: ['a ! b']`,
		`  bot: {nodes: bot, read: '*', write: '-100123/*'}`, `  bot: {nodes: bot, read: {lock: '*'}, write: {key: '!room/*'}}`,
	} {
		_, err := policyfile.Parse(head + line)
		assert.NoError(t, err, line)
	}
}
