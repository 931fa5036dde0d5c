package modeltest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue"
)

// drawnSeeds is how many seeds must be enough to draw everything.
const drawnSeeds = 100

func TestEveryTaskOptionIsDrawn(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(drawnSeeds) {
		m := newModel(t, seed)
		for i := range 20 {
			x := m.drawTask(m.queues[0], i%5 == 0)
			x.id = workqueue.TaskID(fmt.Sprint("d", i))
			m.record(x)
			var tx *kv.Tx
			if x.inTx {
				tx = new(kv.Tx)
			}
			for _, o := range append(x.onceKey(), x.options(tx, &x.id)...) {
				// An option is a closure, whose name has that of its function before the last part.
				parts := strings.Split(runtime.FuncForPC(reflect.ValueOf(o).Pointer()).Name(), ".")
				drawn[parts[len(parts)-2]] = true
			}
		}
	}
	options := 0
	inspectSource(t, "../../../../workqueue/*.go", func(file string, n ast.Node) {
		f, ok := n.(*ast.FuncDecl)
		if !ok || strings.HasSuffix(file, "_test.go") || !f.Name.IsExported() || f.Recv != nil || f.Type.Results == nil {
			return
		}
		if types.ExprString(f.Type.Results.List[0].Type) == "TaskOption" {
			options++
			assert.True(t, drawn[f.Name.Name], "no seed draws %s: add it to taskOptions, with a check of its promise", f.Name.Name)
		}
	})
	require.NotZero(t, options)
}

func TestEverySettingIsDrawn(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(drawnSeeds) {
		m := newModel(t, seed)
		q := m.plan.queues[1]
		values := []any{q.config, q.workers, q.batch, drawOverrides(m.dice), drawFilter(m.dice, &task{}), drawFilter(m.dice, &task{group: &task{id: "d1"}})}
		if m.plan.deletion != nil {
			values = append(values, *m.plan.deletion)
		}
		for _, v := range values {
			noteFields(drawn, reflect.TypeOf(v).Name(), reflect.ValueOf(v))
		}
	}
	for field, set := range drawn {
		assert.True(t, set, "no seed sets %s: draw it, and check its promise", field)
	}
}

// noteFields records for each exported field of a struct whether it has ever been set.
func noteFields(set map[string]bool, name string, v reflect.Value) {
	if v.Kind() != reflect.Struct {
		set[name] = set[name] || !v.IsZero()
		return
	}
	for field, value := range v.Fields() {
		if field.IsExported() {
			noteFields(set, name+"."+field.Name, value)
		}
	}
}

func TestEveryMethodOfAQueueIsCalled(t *testing.T) {
	called := map[string]bool{
		"Progress": true, "GroupProgress": true, "Steals": true, // they only present counts
		"RunCron": true, // it can wait for seconds, and no handler starts during a call
	}
	inspectSource(t, "*_test.go", func(_ string, n ast.Node) {
		if call, ok := n.(*ast.CallExpr); ok {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok {
				called[method.Sel.Name] = true
			}
		}
	})
	for method := range reflect.TypeFor[*workqueue.Queue[int]]().Methods() {
		assert.True(t, called[method.Name], "the model never calls %s: add it to actions", method.Name)
	}
}

func inspectSource(t *testing.T, pattern string, visit func(file string, n ast.Node)) {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for n := range ast.Preorder(parsed) {
			visit(file, n)
		}
	}
}
