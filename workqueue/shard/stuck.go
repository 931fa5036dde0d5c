package shard

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/workqueue/internal/placement"
)

// A function that outlives its lock cannot be stopped, and must not keep its shard from running. The
// node first lists it as overdue, so that the planner prefers other nodes. A few seconds later it
// abandons the function, and can start the shard again beside it.
const (
	overdueCheck = time.Second
	abandonAfter = 5 * time.Second // of being overdue
)

var errAbandoned = errors.New("its lock is lost, and it has not returned")

// awaitReturn waits for the result of a call whose context has ended.
func (r *runner) awaitReturn(c *call, result <-chan error) error {
	var t trouble
	var abandon <-chan time.Time
	stuck, check := time.After(r.w.cfg.StuckAfter), time.NewTicker(overdueCheck)
	defer check.Stop()
	for {
		select {
		case err := <-result:
			if t != (trouble{}) {
				r.report(trouble{})
			}
			return err
		case <-stuck:
			r.w.warn("a shard is stuck: its function or a request has not returned after its context ended", context.Cause(c.ctx), r.attr())
			t.State = Stuck
		case <-check.C:
			if lease.GuardOf(c.shard.Guard()).Token != 0 && r.term.session.Context().Err() == nil {
				continue
			}
			check.Stop()
			t.overdue, abandon = true, time.After(abandonAfter)
		case <-abandon:
			r.abandon()
		}
		t.Locked = t.State == Stuck && !t.overdue
		r.report(t)
	}
}

// abandon frees the runner's name and its place under MaxPerNode. Run still waits for the function.
func (r *runner) abandon() {
	w := r.w
	w.warn("the function of a shard is abandoned, and the shard may start again on this node", errAbandoned, r.attr())
	r.cancel(errAbandoned)
	r.freePlace()
	w.mu.Lock()
	w.unlist(r)
	w.mu.Unlock()
	w.exited.notify()
}

// obstacles are the limits that stuck functions put on placement, by shard.
type obstacles struct {
	stays  map[string]string   // the node on which it keeps its lock and a place under MaxPerNode
	avoids map[string][]string // the nodes on which a function of it is overdue
}

// add records the stuck functions of a node, and counts them against its cap.
func (o obstacles) add(s *state, n *placement.Node) {
	m := s.members[n.Name]
	for shard, t := range m.Troubles {
		switch {
		case t.State != Stuck || !t.Locked || m.Cap == 0:
		case s.has(shard) && placement.Matches(m.Labels, s.definition(shard).Labels):
			o.stays[shard] = n.Name
		default:
			n.Used++
		}
	}
	for _, shard := range m.Overdue {
		o.avoids[shard] = append(o.avoids[shard], n.Name)
	}
	n.Overdue = len(m.Overdue)
}
