package planted

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tableRows returns the body rows of all tables in a section of a page, without code quotes.
func tableRows(t *testing.T, page, heading string) (rows []string) {
	_, section, _ := strings.Cut(read(t, page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(strings.ReplaceAll(section, "`", "")) {
		if strings.HasPrefix(line, "|-") {
			rows = rows[:len(rows)-1] // the header
		} else if row, ok := strings.CutPrefix(line, "|"); ok {
			rows = append(rows, strings.TrimSpace(row))
		}
	}
	require.NotEmpty(t, rows, "%s has no table under %q", page, heading)
	return rows
}

// listItems returns the first line of each list item in the comments of a Go file.
func listItems(t *testing.T, file string) (items []string) {
	for line := range strings.Lines(read(t, file)) {
		if item, ok := strings.CutPrefix(line, "//   - "); ok {
			items = append(items, strings.TrimSpace(item))
		}
	}
	require.NotEmpty(t, items, "%s has no list", file)
	return items
}

func TestEveryDifferenceFromStockRaftHasABug(t *testing.T) {
	t.Parallel()
	rows := append(tableRows(t, "docs/design/architecture.md", "Differences from stock Raft"), listItems(t, "consensus/internal/core/replica/doc_messages.go")...)
	covered := map[string]bool{}
	for _, b := range bugs {
		for _, start := range b.rows {
			matches := 0
			for _, row := range rows {
				if strings.HasPrefix(row, start) {
					covered[row] = true
					matches++
				}
			}
			assert.Equal(t, 1, matches, "the bug %q needs exactly one row that starts with %q", b.name, start)
		}
	}
	for _, row := range rows {
		assert.True(t, covered[row], "add a bug to bugs_test.go for the row: %s", row)
	}
}
