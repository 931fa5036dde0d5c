package tidy

import (
	"go/ast"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// rawQueries lists the files and folders that may build a command.Query, each with its reason.
var rawQueries = map[string]string{
	"internal/command/ask": "it has the constructors",
	"internal/machine":     "it answers queries",

	"consensus/bft/internal/app":             "it checks and serves calls with its own state machine",
	"consensus/internal/voter/permission.go": "it checks calls with its own state machine",

	"consensus/bft/watch.go":          "a watch",
	"consensus/internal/voter/hub.go": "it serves watches",
	"consensus/kv/prefix.go":          "a scan",
	"consensus/kv/range.go":           "a scan",
	"consensus/kv/read.go":            "Get and scans, which need Rev and N, also with NotFound",
	"node/api/watch.go":               "a scan",
	"node/site/mirror_damage.go":      "a part of a watch's history, which needs Rev, N and Compacted",
	"node/site/mirror_expiry.go":      "a scan of lifetimes",
	"node/site/mirror_repair.go":      "as in mirror_damage.go",
	"node/site/mirror_rollback.go":    "as in mirror_damage.go",
	"workqueue/saga/store.go":         "a scan",
}

// testCode lists the folders whose ordinary files serve only tests.
var testCode = []string{"internal/test", "consensus/internal/core/sim", "consensus/internal/enginetest"}

func TestQueriesAreBuiltByPackageAsk(t *testing.T) {
	files, positions := tree(t)
	used := map[string]bool{}
	for _, f := range files {
		if f.test || under(f.room, testCode...) {
			continue
		}
		for n := range ast.Preorder(f.text) {
			if !buildsQuery(n) {
				continue
			}
			allowed := false
			for place := range rawQueries {
				if under(f.path, place) {
					allowed, used[place] = true, true
				}
			}
			assert.True(t, allowed, "%s:%d builds a command.Query: use or add a constructor in internal/command/ask",
				f.path, positions.Position(n.Pos()).Line)
		}
	}

	for place := range rawQueries {
		assert.True(t, used[place], "%s builds no command.Query: remove it from rawQueries", place)
	}
}

// buildsQuery reports whether n is a literal of command.Query, or sets the Kind of one.
func buildsQuery(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CompositeLit:
		return nameInCommand(n.Type) == "Query"
	case *ast.AssignStmt:
		field, ok := n.Lhs[0].(*ast.SelectorExpr)
		return ok && field.Sel.Name == "Kind" && strings.HasPrefix(nameInCommand(n.Rhs[0]), "Query")
	}
	return false
}

// nameInCommand returns X if e is command.X, and otherwise "".
func nameInCommand(e ast.Expr) string {
	if s, ok := e.(*ast.SelectorExpr); ok {
		if pkg, ok := s.X.(*ast.Ident); ok && pkg.Name == "command" {
			return s.Sel.Name
		}
	}
	return ""
}
