package matrix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

const redFile = "testdata/red.txt"

type cellName struct{ row, column string }

// readRedCells returns the listed promises of each cell.
func readRedCells(t *testing.T) map[cellName][]string {
	text, err := os.ReadFile(redFile)
	require.NoError(t, err)
	red, err := parseRedCells(string(text))
	require.NoError(t, err, redFile)
	return red
}

// parseRedCells reads paragraphs that describe a fault and then list its cells on indented lines.
func parseRedCells(text string) (map[cellName][]string, error) {
	red := map[cellName][]string{}
	described := false
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || line[0] == '#':
			described = false
		case line[0] != ' ' && line[0] != '\t':
			described = true
		case !described || len(words) != 3:
			return nil, fmt.Errorf("%q: want ROW COLUMN PROMISE below the description of a fault", line)
		default:
			name, promise := cellName{words[0], words[1]}, words[2]
			if !slices.ContainsFunc(features, func(f feature) bool { return f.name == name.row && f.promise(promise) != "" }) || !hasColumn(name.column) {
				return nil, fmt.Errorf("%q: no such row, column or promise", line)
			}
			red[name] = append(red[name], promise)
		}
	}
	return red, nil
}

func hasColumn(name string) bool {
	return slices.ContainsFunc(conditions, func(c condition) bool { return c.name == name })
}

// compare returns the differences between the broken and the listed promises of a cell.
func compare(f feature, broken map[string]string, listed []string) (problems []string) {
	for _, promise := range slices.Sorted(maps.Keys(broken)) {
		if !slices.Contains(listed, promise) {
			problems = append(problems, fmt.Sprintf("promise %q is broken: %s", promise, f.promise(promise)))
		}
	}
	for _, promise := range listed {
		if broken[promise] == "" {
			problems = append(problems, fmt.Sprintf("promise %q holds: remove its line from %s", promise, redFile))
		}
	}
	return problems
}

func TestMalformedRedCellsAreRefused(t *testing.T) {
	red, err := parseRedCells("# comment\n\nA fault.\n\tlocks restore tokens\n  locks restore errors\n")
	require.NoError(t, err)
	require.Equal(t, map[cellName][]string{{"locks", "restore"}: {"tokens", "errors"}}, red)
	for _, line := range []string{"\n\tlocks restore tokens", "\tlocks restore", "\tx restore tokens", "\tlocks x tokens", "\tlocks restore x"} {
		require.Error(t, errOf(parseRedCells("A fault.\n"+line)), line)
	}
}

func TestAListedPromiseMustBeBrokenAndHidesNoOther(t *testing.T) {
	faulty := feature{workload: func(string) program {
		var shared resource
		var nothing tally
		return func(p *process) (step, error) {
			p.serve(func(context.Context) error { return nil })
			return func(ctx context.Context, c *call) error {
				c.eventually("not-lost", nothing.has("a task"))
				return errors.Join(shared.use(ctx, p, 1, workTime), p.frees(consensus.ErrOverloaded))
			}, nil
		}
	}}
	broken := runCell(t, faulty, condition{run: func(c *cell) {
		c.startAll()
		c.addNames(1)
	}}).broken
	all := []string{"errors", "exclusive", "frees", "keeps-running", "not-lost", "progress", "tokens"}
	require.Empty(t, compare(faulty, broken, all))
	require.Equal(t, []string{`promise "errors" is broken: ` + commonPromises["errors"]}, compare(faulty, broken, all[1:]))
	require.Equal(t, []string{`promise "leave" holds: remove its line from ` + redFile}, compare(faulty, broken, append(all, "leave")))
}
