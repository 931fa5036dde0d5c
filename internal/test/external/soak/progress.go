package soak

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// The events that a cluster without faults must keep producing.
var (
	inEveryProcess = []event.Kind{
		event.Get, event.Put, event.CAS, event.Change, event.Transfer, event.Scan,
		event.Add, event.NextID, event.Fenced, event.Retained, event.Crowd,
	}
	inEveryHomeProcess = []event.Kind{
		event.Ephemeral, event.Strict, event.Leased, event.Once, event.LatchOpen, event.Exit,
		event.Submit, event.SagaEnd, event.Commit, event.Register,
	}
	inSomeProcess = []event.Kind{event.OnceRun, event.TaskDone, event.Tick}
)

// Stalled lists the calls that have not succeeded since a time. procs are the running processes.
func (h *History) Stalled(procs []string, since time.Duration) (stalled []string) {
	for _, proc := range procs {
		kinds := inEveryProcess
		if atHome(proc) {
			kinds = slices.Concat(kinds, inEveryHomeProcess)
		}
		for _, kind := range kinds {
			if h.Latest(kind, proc).Start <= since {
				stalled = append(stalled, fmt.Sprintf("%s in %s", kind, proc))
			}
		}
	}
	for _, kind := range inSomeProcess {
		if !slices.ContainsFunc(procs, func(proc string) bool { return h.Latest(kind, proc).Start > since }) {
			stalled = append(stalled, string(kind))
		}
	}
	checkpoints := group(h.ok(event.Checkpoint), byKey)
	recent := func(e event.Event) bool { return e.Start > since && slices.Contains(procs, e.Proc) }
	for shard := range event.Shards {
		if !slices.ContainsFunc(checkpoints[fmt.Sprint(shard)], recent) {
			stalled = append(stalled, fmt.Sprintf("%s of shard %d", event.Checkpoint, shard))
		}
	}
	return stalled
}

// Lagging lists the watches, views, mirrors and service lists that lack a change from before a time.
// procs are the running processes.
func (h *History) Lagging(procs []string, since time.Duration) (lagging []string) {
	revision := max(h.highest(event.Put, "", since), h.highest(event.CAS, "", since))
	home, far := h.highest(event.Transfer, event.Home, since), h.highest(event.Transfer, event.Far, since)
	for _, proc := range procs {
		own, other := home, far
		if !atHome(proc) {
			own, other = far, home
		}
		for kind, current := range map[event.Kind]bool{
			event.Change: max(h.Latest(event.Change, proc).N, h.Latest(event.Synced, proc).N) >= revision,
			event.View:   h.Latest(event.View, proc).N >= own,
			event.Mirror: h.Latest(event.Mirror, proc).N >= other,
			event.Lookup: !atHome(proc) || h.currentList(h.Latest(event.Lookup, proc), procs, since),
		} {
			if !current {
				lagging = append(lagging, fmt.Sprintf("%s in %s", kind, proc))
			}
		}
	}
	slices.Sort(lagging)
	return lagging
}

// highest returns the largest N that a call for key had returned at time t. The key "" matches all.
func (h *History) highest(kind event.Kind, key string, t time.Duration) (n int64) {
	for _, e := range h.byKind[kind] {
		if e.Result == event.OK && e.End <= t && (key == "" || e.Key == key) {
			n = max(n, e.N)
		}
	}
	return n
}

// currentList reports whether a lookup has the instance of every running process, and none that had
// been closed, had failed to register or had lost its process by the time since.
func (h *History) currentList(lookup event.Event, procs []string, since time.Duration) bool {
	missing := func(proc string) bool { return atHome(proc) && !slices.Contains(lookup.List, proc) }
	outdated := func(e event.Event) bool {
		if !slices.Contains(lookup.List, e.ID) || slices.Contains(procs, e.ID) {
			return false
		}
		return !slices.Contains(procs, e.Proc) || (e.End <= since && (e.Kind == event.Deregister || e.Err != ""))
	}
	return lookup.Start > since && !slices.ContainsFunc(procs, missing) &&
		!slices.ContainsFunc(h.byKind[event.Register], outdated) && !slices.ContainsFunc(h.byKind[event.Deregister], outdated)
}

// Degraded lists the processes of the home site that have not reported, since a time, the common leader,
// three voters of which one may fail, and at least the given number of standbys.
func (h *History) Degraded(procs []string, since time.Duration, standbys int) (degraded []string) {
	leader := ""
	for _, proc := range procs {
		if !atHome(proc) {
			continue
		}
		e := h.Latest(event.Status, proc)
		if e.Start <= since {
			degraded = append(degraded, "status in "+proc)
			continue
		}
		s := *e.Status
		leader = cmp.Or(leader, s.Leader)
		if s.Leader == "" || s.Leader != leader || s.Voters != 3 || s.Tolerates < 1 || s.Superseded > 0 || s.Standbys < standbys {
			degraded = append(degraded, fmt.Sprintf("status in %s: %+v", proc, s))
		}
	}
	return degraded
}

func atHome(proc string) bool { return event.Event{Proc: proc}.Site() == event.Home }
