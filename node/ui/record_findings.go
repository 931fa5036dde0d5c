package ui

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

const (
	examineEvery = 10 * time.Second // an examination asks every member
	examineWait  = 1500 * time.Millisecond
)

// diagnosis is the result of an examination. Nothing that it points to changes.
type diagnosis struct {
	Time     time.Time         `json:"time,omitzero"` // zero before the first one
	Findings []doctor.Finding  `json:"findings"`
	Faults   map[string]string `json:"faults"` // by node
	Err      string            `json:"err,omitempty"`

	Delays map[string]time.Duration `json:"scheduling_delays_ns"` // by node, of those that report one

	// Outdated is set if the overview shows other symptoms than it did when the examination began.
	Outdated bool `json:"outdated,omitempty"`
	symptoms symptoms
}

// symptoms are the figures of the overview that a diagnosis must not contradict.
type symptoms struct {
	leader    string
	failed    string // the names of the failed nodes
	deadTasks bool
}

func symptomsOf(leader string, members []membership.Member, dead *deadCount) symptoms {
	var failed []string
	for _, m := range members {
		if m.State == membership.StateFailed {
			failed = append(failed, m.Name)
		}
	}
	slices.Sort(failed)
	return symptoms{leader: leader, failed: strings.Join(failed, "\n"), deadTasks: dead != nil && dead.Tasks > 0}
}

// examination is a request to the examiner.
type examination struct {
	symptoms symptoms
	done     chan struct{}
}

// examiner runs the doctor while somebody looks at the overview. All visitors share its results.
type examiner struct {
	wanted chan examination // takes none while one is running
	last   atomic.Pointer[diagnosis]
}

func (x *examiner) run(ctx context.Context, n *node.Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-x.wanted:
			found := examine(ctx, doctor.New(n))
			found.symptoms = e.symptoms
			x.last.Store(found)
			close(e.done)
		}
	}
}

func examine(ctx context.Context, d *doctor.Doctor) *diagnosis {
	var found diagnosis
	s, err := d.Survey(ctx)
	if err == nil {
		found.Findings, err = d.Examine(ctx, s)
		found.Faults, found.Delays = s.Faults, s.Delays
	}
	if err != nil {
		found.Err = err.Error()
	}
	found.Time = time.Now()
	return &found
}

// latest returns the last diagnosis. If that is old or of other symptoms, it starts an examination and waits briefly.
func (x *examiner) latest(ctx context.Context, now symptoms) diagnosis {
	if last := x.last.Load(); last == nil || last.symptoms != now || time.Since(last.Time) >= examineEvery {
		done := make(chan struct{})
		select {
		case x.wanted <- examination{now, done}:
			select {
			case <-done:
			case <-time.After(examineWait):
			case <-ctx.Done():
			}
		case <-time.After(10 * time.Millisecond): // for a recorder that has only just started
		}
	}

	found := *cmp.Or(x.last.Load(), &diagnosis{})
	found.Outdated = found.symptoms != now
	return found
}

// visibleDiagnosis hides the error texts and names that may quote values.
func (r request) visibleDiagnosis(d diagnosis) diagnosis {
	if !r.readValues {
		d.Findings = slices.Clone(d.Findings)
		for i := range d.Findings {
			d.Findings[i].Problem = d.Findings[i].Public
		}
	}
	return d
}
