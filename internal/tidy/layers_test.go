package tidy

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// dependencies returns the import paths that dir reaches through packages of this module.
func dependencies(files []*source, dir string) []string {
	paths := []string{module + dir}
	for i := 0; i < len(paths); i++ {
		for _, f := range files {
			if f.test || module+f.room != paths[i] {
				continue
			}
			for _, path := range f.imports() {
				if !slices.Contains(paths, path) {
					paths = append(paths, path)
				}
			}
		}
	}
	return paths[1:]
}

func TestClientAndVoterAreIndependentAndOnlyTheVoterNeedsRaft(t *testing.T) {
	const client, voter, raft = "consensus/internal/client", "consensus/internal/voter", "go.etcd.io/raft/v3"
	files, _ := tree(t)
	require.Contains(t, dependencies(files, voter), raft)
	require.NotContains(t, dependencies(files, voter), module+client)
	for _, dir := range []string{client, "consensus/internal/bootstrap"} {
		paths := dependencies(files, dir)
		require.Contains(t, paths, module+"consensus/internal/protocol")
		for _, path := range paths {
			require.False(t, under(path, raft, module+voter), "%s depends on %s", dir, path)
		}
	}
}

func TestNoLibraryUnderInternalDependsOnConsensus(t *testing.T) {
	files, _ := tree(t)
	for _, f := range files {
		if f.test || !under(f.room, "internal") {
			continue
		}
		require.NotContains(t, f.imports(), module+"consensus", f.path)
		// A test program starts a node as an application does, and nothing can import it.
		if f.text.Name.Name != "main" {
			require.NotContains(t, dependencies(files, f.room), module+"consensus", f.path)
		}
	}
}

func TestTheFilesThatLintTreatsAsMovedExist(t *testing.T) {
	list, err := os.ReadFile("../../.ci/moved")
	require.NoError(t, err)
	for line := range strings.Lines(string(list)) {
		if !strings.HasPrefix(line, "#") {
			require.FileExists(t, "../../"+strings.TrimSpace(line))
		}
	}
}
