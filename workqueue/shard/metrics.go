package shard

import "github.com/clatter-go/clatter/internal/telemetry/series"

// measure reports the group's metrics. None has a series for each shard.
func (g *Group) measure(add series.Add) {
	if s := g.state.Load(); s.err == nil && s.specRev != 0 {
		waiting := 0
		for _, name := range s.names() {
			if s.members[s.assignee(name)] == nil {
				waiting++
			}
		}
		add(series.ShardsWaiting, float64(waiting), g.name)
	}
	w := g.worker.Load()
	if w == nil {
		return
	}
	add(series.ShardStarts, float64(g.starts.Load()), g.name)
	add(series.ShardFailures, float64(g.failures.Load()), g.name)
	for state, n := range w.census() {
		add(series.Shards, float64(n), g.name, string(state))
	}
}

func (w *worker) census() map[State]int {
	counts := map[State]int{Running: 0, Starting: 0, Failing: 0, Stuck: 0}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.troubles {
		if t.State != "" {
			counts[t.State]++
		}
	}
	for _, page := range w.runners {
		for _, r := range page {
			switch {
			case w.troubles[r].State != "":
			case r.call.Load() != nil:
				counts[Running]++
			default:
				counts[Starting]++
			}
		}
	}
	return counts
}
