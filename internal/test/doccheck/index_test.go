package doccheck

import (
	"io/fs"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheIndexListsEveryPage(t *testing.T) {
	index := strings.Join(readPage(t, "docs/README.md").prose, "\n")
	pages, err := fs.Glob(checkout, "docs/*.md")
	require.NoError(t, err)
	for _, name := range pages {
		if name != "docs/README.md" && !strings.Contains(index, "]("+path.Base(name)+")") {
			t.Errorf("add %s to docs/README.md", name)
		}
	}
}

func TestTheMapOfPackagesListsEveryPublicPackage(t *testing.T) {
	text := strings.Join(readPage(t, "docs/packages.md").prose, "\n")
	var missing []string
	for _, pkg := range newModule(t).known {
		if strings.HasPrefix(pkg, library) && !strings.Contains(text, "(https://pkg.go.dev/"+pkg+")") {
			missing = append(missing, strings.TrimPrefix(pkg, library+"/"))
		}
	}
	assert.Empty(t, missing, "docs/packages.md must list every public package")
}
