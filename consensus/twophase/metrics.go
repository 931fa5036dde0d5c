package twophase

import (
	"slices"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// metrics reports the last rounds from memory, so it also works when the report cannot be written.
func (r *recoverer) metrics(add series.Add) {
	rounds := r.lastRounds()
	for _, u := range r.report(rounds, Report{}).Unreachable {
		if rounds[u.Participant] != nil || !slices.Contains(r.names, u.Participant) { // not before its first pass
			add(series.TwoPhaseUnreachable, 1, r.name, u.Participant)
		}
	}
	for part, one := range rounds {
		var inDoubt, lost float64
		for _, d := range one.doubts {
			if d.State != StateOpen {
				inDoubt++
			}
		}
		for _, rec := range one.records {
			if rec.Lost[part] != "" {
				lost++
			}
		}
		add(series.TwoPhaseInDoubt, inDoubt, r.name, part)
		add(series.TwoPhaseLost, lost, r.name, part)
		add(series.TwoPhaseUnreachable, 0, r.name, part) // the largest value of a series counts
	}
}
