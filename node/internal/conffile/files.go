package conffile

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// Files records whether the files that a node reloads are in force, and how long its certificates
// stay valid. The zero value is ready for use.
type Files struct {
	mu           sync.Mutex
	tracked      []*tracked
	certificates map[*Validity]string // the names
}

type tracked struct{ name, problem string }

// Track adds a file, such as "policy". report takes why the file is not in force, or "". If a name is
// tracked several times, the first that has a problem counts.
func (f *Files) Track(name string) (report func(problem string), untrack func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := &tracked{name: name}
	f.tracked = append(f.tracked, t)
	return func(problem string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			t.problem = problem
		}, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.tracked = slices.DeleteFunc(f.tracked, func(other *tracked) bool { return other == t })
		}
}

func (f *Files) all() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	problems := map[string]string{}
	for _, t := range f.tracked {
		problems[t.name] = cmp.Or(problems[t.name], t.problem)
	}
	return problems
}

// Problems returns the files that are not in force, each with the reason.
func (f *Files) Problems() map[string]string {
	problems := f.all()
	maps.DeleteFunc(problems, func(_, problem string) bool { return problem == "" })
	return problems
}

// Collect is the source of clatter_reload_failed and of the gauges of certificates.
func (f *Files) Collect(add series.Add) {
	for name, problem := range f.all() {
		add(series.ReloadFailed, float64(min(len(problem), 1)), name)
	}
	for name, v := range f.Certificates() {
		add(series.CertificateRemaining, v.Remaining.Seconds(), name)
		add(series.CertificateExpiring, float64(min(len(v.Problem), 1)), name)
	}
}
