package doccheck

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var runbookURL = regexp.MustCompile(`runbook_url: https://github\.com/clatter-go/clatter/blob/main/docs/runbooks/(\S+)`)

// TestLinksResolve checks the links of the index, so an equal link in an alert resolves too.
func TestEveryAlertLinksToTheRunbookThatTheIndexGives(t *testing.T) {
	index := strings.Join(readPage(t, "docs/runbooks/README.md").prose, "\n")
	text, err := fs.ReadFile(checkout, "node/alerts.yml")
	require.NoError(t, err)
	rules := strings.Split(string(text), "- alert: Clatter")[1:]
	require.NotEmpty(t, rules)

	for _, rule := range rules {
		name := strings.Fields(rule)[0]
		m := runbookURL.FindStringSubmatch(rule)
		require.NotNil(t, m, "the alert %s needs a runbook_url", name)

		row := regexp.MustCompile("`" + name + "`.*").FindString(index)
		assert.Contains(t, row, "]("+m[1]+")", "the row of %s in the index of runbooks", name)

		file, _, _ := strings.Cut(m[1], "#")
		runbook := strings.Join(readPage(t, "docs/runbooks/"+file).prose, "\n")
		assert.Contains(t, runbook, "`"+name+"`", "%s must name the alert", file)
	}
}
