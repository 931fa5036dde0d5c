package steal

import (
	"maps"
	"slices"
)

// tryStop reports whether hunt may return. If so, the next Start runs it again.
func (t *Thief) tryStop() bool {
	if t.queue.WorkerCount() > 0 || slices.ContainsFunc(t.victims(), (*Victim).needsRequest) {
		return false
	}
	t.Idle.Store(false) // before the second check, because a new worker does not start an idle thief
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = t.queue.WorkerCount() > 0
	return !t.running
}

// Settled reports whether the thief has stopped, and no victim can be waiting for a message from it.
func (t *Thief) Settled() bool {
	t.mu.Lock()
	running := t.running
	t.mu.Unlock()
	return !running && t.unsent.Load() == 0 && !slices.ContainsFunc(t.victims(), (*Victim).mayBeWaiting)
}

func (t *Thief) victims() []*Victim {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.origins))
}

// needsRequest reports whether a live victim has lost an answer, or may yet. Only the next request
// makes it take back the tasks in that answer.
func (o *Victim) needsRequest() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.asking || (o.unclear && !o.gone && !o.over)
}

// mayBeWaiting includes a victim that is considered dead, because it may only be cut off.
func (o *Victim) mayBeWaiting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unclear || (o.gone && o.ask > 0)
}

// wasAsked reports whether the victim may have given volatile tasks to this thief.
func (o *Victim) wasAsked() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ask > 0 || o.unclear
}
