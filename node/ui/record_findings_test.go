package ui

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// submatches returns the groups of each match of a pattern in a file.
func submatches(t *testing.T, path, pattern string) (all [][]string) {
	t.Helper()
	source, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(source), -1) {
		all = append(all, match[1:])
	}
	return all
}

func TestEveryLinkOfAFindingLeadsToAPageThatExists(t *testing.T) {
	t.Parallel()
	const overview = "assets/pages/overview.js"
	pages := regexp.MustCompile(`\w+`).FindAllString(submatches(t, "assets/app.js", `const pages = .*\(\{([^}]*)\}\)`)[0][0], -1)
	lists := map[string]string{}
	for _, pair := range regexp.MustCompile(`(\w+): '(\w+)'`).FindAllStringSubmatch(submatches(t, overview, `const LIST_PAGES = (.*)`)[0][0], -1) {
		require.Contains(t, pages, pair[2])
		lists[pair[1]] = pair[2]
	}

	var checks [][]string // how the finding is reported, and its check
	sources, err := filepath.Glob("../internal/doctor/*.go")
	require.NoError(t, err)
	for _, path := range sources {
		checks = append(checks, submatches(t, path, `e\.(report|reportOn)\([^"\n]*"(\w+)"`)...)
	}

	links := submatches(t, overview, `(?m)^  \[/(.*)/, '[^']+', '(\w+)'(?:, \{(\w+): '\w+'\})?\],$`)
	require.Len(t, links, strings.Count(submatches(t, overview, `(?s)const FINDING_PAGES = \[\n(.*?)\n\];`)[0][0], "\n")+1)
	for _, link := range links {
		pattern, page, filter := regexp.MustCompile(link[0]), link[1], link[2]
		require.Contains(t, pages, page)
		file := "assets/pages/" + page + ".js"
		params := submatches(t, file, `load(?:: (?:async )?)?\(\{([^}]*)\}`)
		if len(submatches(t, file, `(filterOf)\(params\)`)) > 0 {
			params = submatches(t, "assets/tasksearch.js", `function filterOf\(\{([^}]*)\}`)
		}
		require.NotEmpty(t, params, "%s does not name its parameters", file)
		require.Contains(t, params[0][0], filter, "%s does not read the parameter", file)
		needsName := len(submatches(t, file, `(parent): `)) > 0 && lists[page] == ""

		before := len(checks)
		checks = slices.DeleteFunc(checks, func(c []string) bool { // the first pattern that matches wins
			matches := pattern.MatchString(c[1])
			require.False(t, matches && needsName && c[0] != "reportOn", "%s has no subject for the page %s", c[1], page)
			return matches
		})
		require.Less(t, len(checks), before, "no finding has the link %s", pattern)
	}
}
