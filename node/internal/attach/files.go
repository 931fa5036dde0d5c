package attach

import (
	"maps"
	"sync"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// Files records whether the files that a node reloads are in force. The zero value is ready for use.
type Files struct {
	mu       sync.Mutex
	problems map[string]string
}

// Track adds a file, such as "policy", to the node's metrics and status. report takes why the file is
// not in force, or "".
func (f *Files) Track(node series.Node, file string) (report func(problem string), untrack func()) {
	report = func(problem string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.problems == nil {
			f.problems = map[string]string{}
		}
		if f.problems[file] = problem; problem == "" {
			delete(f.problems, file)
		}
	}
	return report, series.Attach(node, func(add series.Add) {
		failed := 0.0
		if f.Problems()[file] != "" {
			failed = 1
		}
		add(series.ReloadFailed, failed, file)
	})
}

// Problems returns the files that are not in force, each with the reason.
func (f *Files) Problems() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.problems)
}
