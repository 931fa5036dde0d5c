package tidy

import (
	"go/ast"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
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
	testsize.Medium(t)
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

func TestCodeThatOnlyTalksToTheClusterDoesNotDependOnTheStateMachine(t *testing.T) {
	const machine = module + "internal/machine"
	files, _ := tree(t)
	var importers []string
	for _, f := range files {
		if !f.test && slices.Contains(f.imports(), machine) && !slices.Contains(importers, f.room) {
			importers = append(importers, f.room)
		}
	}
	// These keep a replica of the state, except for node and its archive, which read backups, localstate, which passes a state on, and three packages for tests.
	require.ElementsMatch(t, []string{"consensus/internal/core/replica", "consensus/internal/core/sim", "consensus/internal/voter", "consensus/internal/engine", "consensus/bft/internal/app", "node", "node/internal/archive", "internal/localstate", "internal/test/kit/aged", "internal/test/kit/bugtest", "consensus/internal/core/plantsnapshot"}, importers)

	for _, dir := range []string{"consensus/internal/client", "consensus/internal/protocol", "internal/command/permit"} {
		paths := dependencies(files, dir)
		require.Contains(t, paths, module+"internal/command", dir)
		require.NotContains(t, paths, machine, dir)
	}
}

func TestThePackagesOfTheStateMachineDependOnlyOnThoseBelowThem(t *testing.T) {
	files, _ := tree(t)
	below := []string{module + "internal/version"}
	for _, dir := range []string{"internal/codec", "internal/command", "internal/machine/internal/table", "internal/machine/internal/tasktable", "internal/machine/internal/limittable", "internal/machine/internal/keytable", "internal/machine/internal/changeindex", "internal/machine/internal/turntable", "internal/machine"} {
		require.Contains(t, packages(files), dir)
		for _, path := range dependencies(files, dir) {
			if strings.HasPrefix(path, module) {
				require.Contains(t, below, path, "%s depends on it", dir)
			}
		}
		below = append(below, module+dir)
	}
}

// A decoder that touches the buffer can depend on where it ends, which small states do not show.
func TestOnlyTheCodecTouchesItsBuffer(t *testing.T) {
	files, set := tree(t)
	for _, f := range files {
		if f.test || !slices.Contains(f.imports(), module+"internal/codec") {
			continue
		}
		for n := range ast.Preorder(f.text) {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			x, _ := sel.X.(*ast.Ident)
			ofCoder := x != nil && (x.Name == "k" || x.Name == "codec")
			if name := sel.Sel.Name; name == "Buf" || ofCoder && slices.Contains([]string{"Stream", "Need", "Cut"}, name) {
				t.Errorf("%s uses %s", set.Position(sel.Pos()), name)
			}
		}
	}
}

func TestNoPackageIsTooLarge(t *testing.T) {
	const maxLines = 9000
	files, set := tree(t)
	for _, dir := range packages(files) {
		var lines int
		for _, f := range files {
			if !f.test && f.room == dir {
				lines += set.File(f.text.Pos()).LineCount()
			}
		}
		if lines > maxLines {
			t.Errorf("%s has %d source lines, and may have %d: move one of its jobs to a new package", dir, lines, maxLines)
		}
	}
}

func TestNoLibraryUnderInternalDependsOnConsensus(t *testing.T) {
	testsize.Medium(t)
	files, _ := tree(t)
	checked := map[string]bool{}
	for _, f := range files {
		if f.test || !under(f.room, "internal") || under(f.room, "internal/test") {
			continue
		}
		require.NotContains(t, f.imports(), module+"consensus", f.path)
		// A test program starts a node as an application does, and nothing can import it.
		if f.text.Name.Name != "main" && !checked[f.room] {
			checked[f.room] = true
			require.NotContains(t, dependencies(files, f.room), module+"consensus", f.path)
		}
	}
}

func TestTheFilesThatLintTreatsAsMovedExist(t *testing.T) {
	list, err := os.ReadFile("../../../.ci/moved")
	require.NoError(t, err)
	for line := range strings.Lines(string(list)) {
		if !strings.HasPrefix(line, "#") {
			require.FileExists(t, "../../../"+strings.TrimSpace(line))
		}
	}
}
