package node

import "github.com/clatter-go/clatter/node/internal/stuck"

// stuckMemory adds a series for each holder in r, which may be nil.
func (t *exposition) stuckMemory(r *stuck.Report) {
	t.family(MetricGauge, "clatter_memory_stuck_bytes",
		"On voters and standbys, while the cluster is full and does not drain: the memory of the largest holders.",
		"holder", "holder_name")
	if r == nil {
		return
	}

	for _, h := range r.Holders {
		t.sample(float64(h.Bytes), string(h.Kind), h.Name)
	}
}
