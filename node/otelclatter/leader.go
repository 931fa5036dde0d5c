package otelclatter

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/observe"
)

// leaders is what each node that uses the hooks has reported last.
type leaders struct {
	mu    sync.Mutex // guards views
	views map[string]view
}

type view struct {
	last observe.Leader // the last one that had a name
	lost time.Time      // since when there is none; zero while there is one
}

// see returns whether l is another leader or term than the last, and the length of the outage that it ends.
func (s *leaders) see(l observe.Leader) (changed bool, outage time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.views == nil {
		s.views = map[string]view{}
	}
	v := s.views[l.Node]
	switch {
	case l.Name != "":
		changed = v.last.Name != "" && l != v.last
		if !v.lost.IsZero() {
			outage = time.Since(v.lost)
		}
		v = view{last: l}
	case v.lost.IsZero():
		v.lost = time.Now()
	}
	s.views[l.Node] = v
	return changed, outage
}

func (o *observer) leader(l observe.Leader) {
	changed, outage := o.leaders.see(l)
	if changed {
		o.changes.Add(context.Background(), 1)
	}
	if outage > 0 {
		o.leaderless.Add(context.Background(), outage.Seconds())
	}
}
