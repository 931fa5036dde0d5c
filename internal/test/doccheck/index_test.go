package doccheck

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheIndexListsEveryPage(t *testing.T) {
	index := strings.Join(readPage(t, "docs/README.md").prose, "\n")
	for _, name := range filesWith(t, checkout, ".md") {
		target, inManual := strings.CutPrefix(name, "docs/")
		if !inManual || target == "README.md" {
			continue
		}
		if !strings.Contains(index, "]("+target+")") {
			t.Errorf("add %s to docs/README.md", name)
		}
	}
}

func TestTheMapOfPackagesListsEveryPublicPackage(t *testing.T) {
	text := strings.Join(readPage(t, "docs/reference/packages.md").prose, "\n")
	var missing []string
	for _, pkg := range newModule(t).known {
		if strings.HasPrefix(pkg, library) && !strings.Contains(text, "(https://pkg.go.dev/"+pkg+")") {
			missing = append(missing, strings.TrimPrefix(pkg, library+"/"))
		}
	}
	assert.Empty(t, missing, "docs/reference/packages.md must list every public package")
}
