package doccheck

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var citedPage = regexp.MustCompile(`\b(docs/[\w./-]+\.md)(?:#([\w-]+))?`)

func TestSourceFilesCiteCurrentPages(t *testing.T) {
	testsize.Medium(t)
	anchors := map[string]map[string]bool{}
	for _, name := range filesWith(t, checkout, ".md") {
		anchors[name] = readPage(t, name).anchors()
	}

	for _, name := range sourceFiles(t) {
		text, err := fs.ReadFile(checkout, name)
		require.NoError(t, err)
		if !strings.Contains(string(text), "docs/") {
			continue
		}
		for _, m := range citedPage.FindAllStringSubmatch(string(text), -1) {
			known, exists := anchors[m[1]]
			if !exists || (m[2] != "" && !known[m[2]]) {
				t.Errorf("%s cites %s, which has moved or does not exist", name, m[0])
			}
		}
	}
}

// sourceFiles lists the code, scripts and manifests, except for this package, which names old pages on purpose.
func sourceFiles(t *testing.T) (names []string) {
	for ext := range strings.FieldsSeq(".go .proto .py .js .mjs .mts .sh .txt .yml .yaml .service") {
		for _, name := range filesWith(t, checkout, ext) {
			if path.Dir(name) != "internal/test/doccheck" {
				names = append(names, name)
			}
		}
	}
	for _, name := range filesWith(t, checkout, "") {
		if path.Dir(name) == ".ci" {
			names = append(names, name)
		}
	}
	return names
}
