package soak

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// report is how a checker states a violation, with the events that show it.
type report func(violation string, evidence ...event.Event)

// checkers has the safety checks. None of them depends on how fast the processes ran.
var checkers = map[string]func(*History, report){
	"registers":        checkRegisters,
	"watches":          checkWatches,
	"ephemeral keys":   checkEphemeral,
	"transactions":     checkTransactions,
	"views":            checkViews,
	"mirrors":          checkMirrors,
	"counters":         checkCounters,
	"crowds":           checkCrowds,
	"locks":            checkLocks,
	"retained locks":   checkRetained,
	"shards":           checkShards,
	"limiters":         checkLimiters,
	"once":             checkOnce,
	"latches":          checkLatches,
	"barriers":         checkBarriers,
	"tasks":            checkTasks,
	"schedules":        checkSchedules,
	"sagas":            checkSagas,
	"two-phase commit": checkTwoPhase,
	"services":         checkServices,
	"nodes":            checkNodes,
}

// Check returns the first few violations of each feature's guarantees, or nil.
func (h *History) Check() error {
	const shown = 5
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(checkers)) {
		count := 0
		checkers[name](h, func(violation string, evidence ...event.Event) {
			count++
			if count > shown {
				return
			}
			for _, e := range evidence {
				violation += "\n\t" + e.String()
			}
			errs = append(errs, fmt.Errorf("%s: %s", name, violation))
		})
		if count > shown {
			errs = append(errs, fmt.Errorf("%s: %d more violations", name, count-shown))
		}
	}
	return errors.Join(errs...)
}

// distinct requires that no two events have the same value in a field.
func distinct[K comparable](fail report, what string, events []event.Event, field func(event.Event) K) {
	for _, same := range group(events, field) {
		if len(same) > 1 {
			fail(what+" is repeated", same[:2]...)
		}
	}
}

// monotonic requires that no event has a smaller value in a field than one that ended before it started.
func monotonic[K cmp.Ordered](fail report, what string, events []event.Event, field func(event.Event) K) {
	var latest event.Event // the last to start among those with smaller values
	groups := group(events, field)
	for _, value := range slices.Sorted(maps.Keys(groups)) {
		smaller := latest
		for _, e := range groups[value] {
			if e.End < smaller.Start {
				fail(what+" went back", e, smaller)
			}
			if e.Start > latest.Start {
				latest = e
			}
		}
	}
}

// startedBy returns the events that had started at time t. events is ordered by start.
func startedBy(events []event.Event, t time.Duration) []event.Event {
	n, _ := slices.BinarySearchFunc(events, t+1, func(e event.Event, t time.Duration) int { return cmp.Compare(e.Start, t) })
	return events[:n]
}
