package doccheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var number = regexp.MustCompile(`\d+(?:[.,]\d+)*`)

// The README repeats rows of docs/reference/benchmarks.md, so that the two cannot drift apart.
func TestHeadlineFiguresAreThoseOfTheBenchmarks(t *testing.T) {
	var measured [][]string
	for _, line := range readPage(t, "docs/reference/benchmarks.md").prose {
		measured = append(measured, number.FindAllString(line, -1))
	}
	_, section, _ := strings.Cut(strings.Join(readPage(t, "README.md").prose, "\n"), "\n## Performance\n")
	section, _, _ = strings.Cut(section, "\n## ")
	require.Regexp(t, number, section, "README.md has no figures under Performance")
	var lines []string
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| Workload |") { // it joins the heads of two tables
			lines = append(lines, strings.Split(line, "|")...)
		} else {
			lines = append(lines, line)
		}
	}
	for _, line := range lines {
		figures := number.FindAllString(line, -1)
		found := slices.ContainsFunc(measured, func(row []string) bool { return isSubsequence(figures, row) })
		require.True(t, found, "no line of docs/reference/benchmarks.md has the figures of this line of README.md:\n%s", line)
	}
}

func isSubsequence(part, whole []string) bool {
	for _, s := range whole {
		if len(part) > 0 && part[0] == s {
			part = part[1:]
		}
	}
	return len(part) == 0
}
