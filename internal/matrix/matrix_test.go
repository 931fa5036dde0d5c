package matrix

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

var (
	runAll = flag.Bool("matrix.all", false, "run every cell of the matrix")
	third  = flag.Int("matrix.third", 0, "run only every third row, starting at row 1, 2 or 3")
)

func TestMain(m *testing.M) {
	// Cells allocate much and keep little, so the default settings collect far too often.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(768 << 20)
	m.Run()
}

func TestMatrix(t *testing.T) {
	red := readRedCells(t)
	for i, f := range features {
		if *third != 0 && (i+1)%3 != *third%3 {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			runRow(t, f, red)
		})
	}
}

func runRow(t *testing.T, f feature, red map[cellName][]string) {
	ran, checked := 0, map[string]bool{}
	for _, cond := range conditions {
		if !selected(cond) {
			continue
		}
		t.Run(cond.name, func(t *testing.T) {
			v := runCell(t, f, cond)
			ran++
			maps.Copy(checked, v.checked)
			for promise, evidence := range v.broken {
				t.Logf("red: %s %s %s: %s", f.name, cond.name, promise, evidence)
			}
			for _, problem := range compare(f, v.broken, red[cellName{f.name, cond.name}]) {
				t.Error(problem)
			}
		})
	}
	for promise := range checked {
		if f.promise(promise) == "" {
			t.Errorf("the row checks the promise %q, which it does not declare", promise)
		}
	}
	for promise := range f.promises {
		if ran == len(conditions) && !checked[promise] {
			t.Errorf("the row declares the promise %q, but no cell checked it", promise)
		}
	}
}

// selected reports whether a column belongs to this run. All do if -run names rows or cells.
func selected(cond condition) bool {
	columns := []string{"own_prefix"}
	if !testing.Short() {
		columns = append(columns, "full_keys", "restore", "rolling_restart")
	}
	return *runAll || strings.Contains(flag.Lookup("test.run").Value.String(), "/") || slices.Contains(columns, cond.name)
}
