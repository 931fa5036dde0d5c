package matrix

import (
	"flag"
	"runtime/debug"
	"slices"
	"testing"
)

var runAll = flag.Bool("matrix.all", false, "run every cell of the matrix")

func TestMain(m *testing.M) {
	// Cells allocate much and keep little, so the default settings collect far too often.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(768 << 20)
	m.Run()
}

func TestMatrix(t *testing.T) {
	red := readRedCells(t)
	for _, f := range features {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			for _, cond := range conditions {
				if !selected(cond) {
					continue
				}
				t.Run(cond.name, func(t *testing.T) {
					broken := runCell(t, f, cond)
					for promise, evidence := range broken {
						t.Logf("red: %s %s %s: %s", f.name, cond.name, promise, evidence)
					}
					for _, problem := range compare(f, broken, red[cellName{f.name, cond.name}]) {
						t.Error(problem)
					}
				})
			}
		})
	}
}

// selected reports whether a column belongs to this run. Every run has all rows.
func selected(cond condition) bool {
	columns := []string{"own_prefix"}
	if !testing.Short() {
		columns = append(columns, "full_keys", "restore", "rolling_restart")
	}
	return *runAll || slices.Contains(columns, cond.name)
}
