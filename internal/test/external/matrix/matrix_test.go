package matrix

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	runAll = flag.Bool("matrix.all", false, "run every cell of the matrix")
	sample = flag.Int("matrix.sample", -1, "run a tenth of the cells of each row, chosen by this number")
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
		columns := selected(i)
		if len(columns) == 0 {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			runRow(t, f, columns, red)
		})
	}
}

func runRow(t *testing.T, f feature, columns []condition, red map[cellName][]string) {
	ran, checked := 0, map[string]bool{}
	for _, cond := range columns {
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

// selected returns the columns of a row that belong to this run. All do if -run names rows or cells.
func selected(row int) (columns []condition) {
	if *runAll || strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		return conditions
	}
	usual := []string{"own_prefix"}
	if testsize.All() {
		usual = append(usual, "full_keys", "restore", "rolling_restart")
	}
	for i, cond := range conditions {
		chosen := !features[row].detail && slices.Contains(usual, cond.name)
		if *sample >= 0 {
			chosen = (row+i)%10 == *sample%10
		}
		if chosen {
			columns = append(columns, cond)
		}
	}
	return columns
}
