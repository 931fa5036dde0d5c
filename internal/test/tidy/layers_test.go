package tidy

import (
	"go/ast"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePackagesOfTheStateMachineDependOnlyOnThoseBelowThem(t *testing.T) {
	files, _ := tree(t)
	below := []string{module + "internal/version"}
	for _, dir := range []string{"internal/codec", "internal/command", "internal/command/probation", "internal/machine/internal/table", "internal/machine/internal/taskstore", "internal/machine/internal/keytable", "internal/machine/internal/uniquekeys", "internal/machine/internal/crontable", "internal/machine/internal/queuesettings", "internal/machine/internal/fairkeys", "internal/machine/internal/payloadtext", "internal/machine/internal/scheduler", "internal/machine/internal/tasktable", "internal/machine/internal/limittable", "internal/machine/internal/locktable", "internal/machine/internal/fencetable", "internal/machine/internal/oncetable", "internal/machine/internal/changeindex", "internal/machine/internal/turntable", "internal/machine"} {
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

func TestTheFilesThatLintTreatsAsMovedExist(t *testing.T) {
	list, err := os.ReadFile("../../../.ci/moved")
	require.NoError(t, err)
	for line := range strings.Lines(string(list)) {
		if !strings.HasPrefix(line, "#") {
			require.FileExists(t, "../../../"+strings.TrimSpace(line))
		}
	}
}
