package doccheck

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

const gettingStarted = "docs/getting-started.md"

var (
	loopbackAddr = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	// Which node leads first, and how far it counts, differs from run to run.
	nameOrNumber = regexp.MustCompile(`\b([abc]|\d+)\b`)
)

// followGettingStarted runs the page's three commands on free ports, kills the leader and restarts it.
// The processes must print every line that the page shows.
func followGettingStarted(t *testing.T, binary string, p program) {
	var commands [][]string
	var shown []string
	addrs := map[string]string{}
	freeAddr := func(addr string) string {
		if addrs[addr] == "" {
			addrs[addr] = proc.FreeAddrs(t, 1)[0]
		}
		return addrs[addr]
	}
	for _, b := range readPage(t, gettingStarted).blocks {
		for line := range strings.Lines(b.text) {
			if b.lang == "sh" && strings.HasPrefix(line, "./ticker -name") {
				commands = append(commands, strings.Fields(loopbackAddr.ReplaceAllStringFunc(line, freeAddr))[1:])
			} else if b.lang == "text" {
				shown = append(shown, line)
			}
		}
	}
	require.Len(t, commands, 3)

	dir := t.TempDir()
	var procs []*proc.Process
	for _, args := range commands {
		procs = append(procs, start(t, binary, p, dir, args...))
	}
	counting := func(p *proc.Process) bool { return len(numbersAfter(p, "count")) > 0 }
	await(t, "a leader", func() bool { return slices.ContainsFunc(procs, counting) })
	await(t, "three ready nodes", func() bool {
		return !slices.ContainsFunc(procs, func(p *proc.Process) bool { return p.Stdout.String() == "" })
	})
	i := slices.IndexFunc(procs, counting)
	killed := procs[i]
	require.NoError(t, killed.Signal(os.Kill))
	require.Error(t, killed.Wait())
	procs = slices.Delete(procs, i, i+1)

	await(t, "the next leader", func() bool { return slices.ContainsFunc(procs, counting) })
	next := procs[slices.IndexFunc(procs, counting)]
	require.Greater(t, slices.Max(numbersAfter(next, "epoch")), numbersAfter(killed, "epoch")[0])
	require.Greater(t, slices.Max(numbersAfter(next, "count")), numbersAfter(killed, "count")[0])

	restarted := start(t, binary, p, dir, commands[i]...)
	await(t, "the restarted node", func() bool { return restarted.Stdout.Count("ready") > 0 })
	require.NoError(t, restarted.Stop(os.Interrupt))

	printed := nameOrNumber.ReplaceAllString(killed.Stdout.String()+next.Stdout.String()+restarted.Stdout.String(), "_")
	for _, line := range shown {
		require.Contains(t, printed, nameOrNumber.ReplaceAllString(line, "_"))
	}
}

// numbersAfter returns the numbers that the process has printed after the word.
func numbersAfter(p *proc.Process, word string) (numbers []int) {
	fields := strings.Fields(p.Stdout.String())
	for i := 1; i < len(fields); i++ {
		if n, err := strconv.Atoi(fields[i]); err == nil && fields[i-1] == word {
			numbers = append(numbers, n)
		}
	}
	return numbers
}
