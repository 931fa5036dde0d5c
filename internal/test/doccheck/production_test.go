package doccheck

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The page omits the package clause, so TestSnippets compiles the service without running it on its fixed ports.
func TestTheProductionPageShowsTheWholeFleetExample(t *testing.T) {
	source, err := fs.ReadFile(checkout, "examples/fleet/main.go")
	require.NoError(t, err)
	require.LessOrEqual(t, strings.Count(string(source), "\n"), 85)
	_, afterImports, _ := strings.Cut(string(source), "\n)\n\n")
	require.Equal(t, afterImports, readPage(t, "docs/production.md").blocks[0].text)
}
