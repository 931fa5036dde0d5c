package doccheck

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// forwardingPages are the pages, with their anchors, that the log lines, errors and alerts of releases
// cite. Those texts cannot change, and GitHub redirects nothing, so the pages must stay.
var forwardingPages = map[string][]string{
	"docs/busy-hosts.md": nil,
	"docs/deployment.md": nil,
	"docs/forming.md":    nil,
	"docs/kubernetes.md": {"when-no-pod-is-ready"},
	"docs/monitoring.md": nil,
	"docs/operations.md": {"troubleshooting"},
}

var citedPage = regexp.MustCompile(`\b(docs/[\w./-]+\.md)(?:#([\w-]+))?`)

func TestThePagesThatReleasesCiteLeadOn(t *testing.T) {
	for name, anchors := range forwardingPages {
		p := readPage(t, name)
		for _, anchor := range anchors {
			assert.Contains(t, p.anchors(), anchor, name)
		}
		for section := range strings.SplitSeq(strings.Join(p.prose, "\n"), "\n## ") {
			assert.Regexp(t, link, section, "each section of %s must link to its new place", name)
		}
	}
}

func TestNoPageLinksToAForwardingPage(t *testing.T) {
	for _, name := range filesWith(t, checkout, ".md") {
		for _, m := range link.FindAllStringSubmatch(strings.Join(readPage(t, name).prose, "\n"), -1) {
			target, _, _ := strings.Cut(m[1], "#")
			assert.NotContains(t, forwardingPages, path.Join(path.Dir(name), target), name)
		}
	}
}

func TestSourceFilesCiteCurrentPages(t *testing.T) {
	testsize.Medium(t)
	anchors := map[string]map[string]bool{}
	for _, name := range filesWith(t, checkout, ".md") {
		if _, forwards := forwardingPages[name]; !forwards {
			anchors[name] = readPage(t, name).anchors()
		}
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
	for _, ext := range strings.Fields(".go .proto .py .js .mjs .mts .sh .txt .yml .yaml .service") {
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
