package clients

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const manualAddr = "localhost:7950"

// snippets returns the manual's code blocks in one language, with the agent's address in place of the manual's.
func snippets(t *testing.T, language string, a agent) (blocks []string) {
	page := readFile(t, "../../../../docs/guides/python-and-nodejs.md") + readFile(t, "../../../../docs/reference/api.md")
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		require.NotContains(t, strings.ReplaceAll(match[1], manualAddr, ""), "localhost")
		blocks = append(blocks, strings.ReplaceAll(match[1], manualAddr, a.API))
	}
	return blocks
}

func TestTheManualsUsesOfTheClientsWorkInFiveLinesEach(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		a := startAgent(t)
		blocks := snippets(t, map[string]string{"py": "python", "js": "js"}[l.name], a)
		setup, uses := blocks[0], blocks[1:len(blocks)-1] // the last one is the fan-out, which has its own test
		require.Contains(t, setup, a.API)
		prints := []string{`^wrote the report under token \d+$`, `^report/state done$`, `^submitted \S+$`, `^mail to ops@example.com$`}
		require.Len(t, uses, len(prints))
		for i, use := range uses {
			require.LessOrEqual(t, strings.Count(use, "\n"), 5, use)
			_, next := launch(t, l.program(t, setup+use, nil))
			require.Regexp(t, prints[i], next())
		}
	})
}

func TestTheManualsCommandsWork(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	blocks := slices.DeleteFunc(snippets(t, "sh", a), func(block string) bool { return !strings.Contains(block, a.API) })
	require.Len(t, blocks, 1, "the blocks that call an agent")
	require.Equal(t, 2, strings.Count(blocks[0], a.API))
	require.Regexp(t, `(?s)"id":.*"value": "1"`, run(t, "sh", "-ec", blocks[0]))
	require.Contains(t, run(t, "curl", "-s", "-d", "{}", a.url("Get")), "Content-Type: application/json")
	require.Contains(t, run(t, "grpcurl", "-v", "-plaintext", "-d", `{"key":"k"}`, a.API, "clatter.v1.Clatter/Get"), "clatter-outcome: not-applied")
}
