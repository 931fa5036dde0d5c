package hooks

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/observe"
)

// Call is a call to the cluster that has begun.
type Call struct {
	set   *Set
	op    string
	began time.Time
	ends  []func(error)
}

// Call begins a call.
func (s *Set) Call(ctx context.Context, op Op) Call {
	c := Call{set: s, op: op.String()}
	for i := range s.cfg.Hooks {
		if hook := s.cfg.Hooks[i].Call; hook != nil {
			s.guard("Call", func() {
				if done := hook(ctx, observe.Call{Op: c.op, Site: s.cfg.Site}); done != nil {
					c.ends = append(c.ends, done)
				}
			})
		}
	}
	if s.cfg.Recorder != nil {
		c.began = time.Now()
	}
	return c
}

// End ends the call.
func (c *Call) End(err error) {
	if r := c.set.cfg.Recorder; r != nil && c.set.cfg.Site == "" { // the metric is the latency of the own cluster
		r.Call(c.op, time.Since(c.began))
	}
	c.set.finish("Call", c.ends, err)
}

// Leader reports the leader that this node sees, or "" for none, unless that is unchanged. It does
// not block. Calls must not overlap.
func (s *Set) Leader(name string, term uint64) {
	l := observe.Leader{Name: name, Term: term, Node: s.cfg.Node}
	s.mu.Lock()
	same := l == s.leader || (name == "" && s.leader.Name == "")
	s.leader = l
	s.mu.Unlock()
	if same {
		return
	}
	s.cfg.Recorder.Leader(name, term)
	if !s.leaders {
		return
	}
	s.changes.add(func() {
		for _, h := range s.cfg.Hooks {
			if h.Leader != nil {
				s.guard("Leader", func() { h.Leader(l) })
			}
		}
	}, true)
}
