package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// record is a file to which all workers append lines of the form WHO VERB NAME VALUE. Its order is the
// order in which things happened, so the checks need neither clocks nor the cluster's word.
//
//	checks NAME TOKEN   the worker has a lock, leadership or task, and is about to ask if that is valid
//	holds NAME TOKEN    it was valid, so the worker had it at the line "checks"
//	keeps KIND ID       the worker keeps a lease for as long as the file keep-WHO exists
//	leaves KIND ID      it has stopped using the lease
//	submits JOB TASK    the cluster has accepted a job as this task
//	completes JOB TASK  a handler has done the job
//	drains - -          the worker submits no more, because the file drain exists
//	sees KEY -          its watch has reported the key
//	crashes - ERROR     one of its loops has ended with an error
type record struct {
	t    *testing.T
	dir  string
	file *os.File
}

type event struct{ who, verb, name, value string }

func newRecord(t *testing.T) *record {
	dir := t.TempDir()
	file, err := os.OpenFile(filepath.Join(dir, "record"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, file.Close()) })
	return &record{t, dir, file}
}

func (r *record) add(verb, name string, value any) {
	if _, err := fmt.Fprintf(r.file, "go %s %s %v\n", verb, name, value); err != nil {
		r.t.Error(err)
	}
}

// set creates a file that the workers look for, and returns a function that removes it.
func (r *record) set(flag string) (unset func()) {
	path := filepath.Join(r.dir, flag)
	require.NoError(r.t, os.WriteFile(path, nil, 0o600))
	return func() { require.NoError(r.t, os.Remove(path)) }
}

type history []event

func (r *record) read() (h history) {
	for line := range strings.Lines(readFile(r.t, r.file.Name())) {
		if line, whole := strings.CutSuffix(line, "\n"); whole {
			words := append(strings.SplitN(line, " ", 4), "", "", "")
			h = append(h, event{words[0], words[1], words[2], words[3]})
		}
	}
	return h
}

// filter returns the events with a verb. An empty who matches every worker.
func (h history) filter(who, verb string) (found history) {
	for _, e := range h {
		if e.verb == verb && (who == "" || e.who == who) {
			found = append(found, e)
		}
	}
	return found
}

// overlap returns an error if a worker had something both before and after another one had it.
func (h history) overlap() error {
	type hold struct{ who, name, token string }
	checked, valid := map[hold]int{}, map[int]bool{}
	for i, e := range h {
		switch this := (hold{e.who, e.name, e.value}); e.verb {
		case "checks":
			checked[this] = i
		case "holds":
			valid[checked[this]] = true
		}
	}
	current, replaced := map[string]hold{}, map[hold]hold{}
	for i, e := range h {
		this := hold{e.who, e.name, e.value}
		if !valid[i] || current[e.name] == this {
			continue
		}
		if other, ok := replaced[this]; ok {
			return fmt.Errorf("holds overlap: %v is still valid in line %d, after %v", this, i+1, other)
		}
		replaced[current[e.name]], current[e.name] = this, this
	}
	return nil
}

// loss returns an error if one of the submitted jobs was not done, or if a job became two tasks.
func (h history) loss(submitted history) error {
	done := map[string]string{}
	for _, e := range h.filter("", "completes") {
		if other, ok := done[e.name]; ok && other != e.value {
			return fmt.Errorf("job %s was submitted twice, as %s and %s", e.name, other, e.value)
		}
		done[e.name] = e.value
	}
	for _, e := range submitted {
		if done[e.name] != e.value {
			return fmt.Errorf("task %s is lost: no handler has completed job %s", e.value, e.name)
		}
	}
	return nil
}
