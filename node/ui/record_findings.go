package ui

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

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
}

// examiner runs the doctor while somebody looks at the overview. All visitors share its results.
type examiner struct {
	wanted chan chan struct{} // takes a channel to close after an examination, unless one is running
	last   atomic.Pointer[diagnosis]
}

func (x *examiner) run(ctx context.Context, n *node.Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case done := <-x.wanted:
			x.last.Store(examine(ctx, doctor.New(n)))
			close(done)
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

// latest returns the last diagnosis. If that is old, it starts an examination and waits briefly.
func (x *examiner) latest(ctx context.Context) diagnosis {
	if last := x.last.Load(); last == nil || time.Since(last.Time) >= examineEvery {
		done := make(chan struct{})
		select {
		case x.wanted <- done:
			select {
			case <-done:
			case <-time.After(examineWait):
			case <-ctx.Done():
			}
		case <-time.After(10 * time.Millisecond): // for a recorder that has only just started
		}
	}
	return *cmp.Or(x.last.Load(), &diagnosis{})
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
