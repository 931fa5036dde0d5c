package tidy

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func isInternal(dir string) bool { return slices.Contains(strings.Split(dir, "/"), "internal") }

// Without the reference, a nested module would compile beside a main module whose internals have changed meaning.
func TestEveryNestedLibraryRefersToTheBuildLevel(t *testing.T) {
	libraries := 0
	require.NoError(t, fs.WalkDir(os.DirFS("../../.."), ".", func(file string, d fs.DirEntry, err error) error {
		dir := path.Dir(file)
		if err != nil || d.Name() != "go.mod" || dir == "." || isInternal(dir) || strings.Contains(dir, "/cmd/") {
			return err
		}
		libraries++
		text, err := os.ReadFile("../../../" + dir + "/release.go")
		require.Contains(t, string(text), fmt.Sprintf("\nconst _ = version.UpgradeAllClatterModulesTogether%d\n", version.Newest), dir)
		return err
	}))
	require.Positive(t, libraries)
}
