package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
)

const (
	delayEvery     = time.Second      // between two readings; the transport remembers a delay for longer
	delayWarnAfter = 5 * time.Second  // of a harmful delay
	delayOverAfter = 30 * time.Second // without a noticeable one
	delayWarnEvery = 10 * time.Minute // at most
)

// SchedulingDelay says how long the goroutines of a node wait for a processor, because other
// goroutines compute, a CPU quota is used up, or other processes run. A wait below 10 ms counts as 0.
// Leases of 10 s are lost from a lasting delay of about 1 s.
type SchedulingDelay struct {
	Typical time.Duration `json:"typical_ns"` // the median of the latest samples, which a single pause does not raise
	Longest time.Duration `json:"longest_ns"` // of the last minute
}

func (d *SchedulingDelay) metrics(t *exposition) {
	t.family("gauge", "clatter_scheduling_delay_seconds", "How long goroutines of this node typically wait for a processor; 0 below 10 ms.")
	if d != nil {
		t.sample(d.Typical.Seconds())
	}
	t.family("gauge", "clatter_scheduling_delay_longest_seconds", "The longest wait for a processor in the last minute, including a single pause.")
	if d != nil {
		t.sample(d.Longest.Seconds())
	}
}

// delayHistory remembers the longest scheduling delay of each of the last 60 readings.
type delayHistory struct {
	mu      sync.Mutex
	longest [time.Minute / delayEvery]time.Duration
	next    int
}

func (h *delayHistory) add(longest time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.longest[h.next], h.next = longest, (h.next+1)%len(h.longest)
}

func (h *delayHistory) max() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Max(h.longest[:])
}

func (n *Node) schedulingDelay() *SchedulingDelay {
	longest, typical := n.wire.SchedulingDelay()
	return &SchedulingDelay{Typical: typical, Longest: max(longest, typical, n.environment.delays.max())}
}

// stretch returns the timeout of a step that an idle cluster finishes within limit.
func (n *Node) stretch(limit time.Duration) time.Duration { return lag.Of(n.engine).Stretch(limit) }

// watchDelay records the scheduling delay and warns of a lasting one, until ctx ends.
func (n *Node) watchDelay(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(delayEvery)
	defer tick.Stop()
	var episode delayEpisode
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		longest, typical := n.wire.SchedulingDelay()
		n.environment.delays.add(longest)
		episode.observe(log, time.Now(), typical)
	}
}

// delayEpisode decides when to log that a lasting delay has begun or ended.
type delayEpisode struct {
	harmfulSince time.Time // zero while the delay is not harmful
	lastLate     time.Time // when it was last noticeable
	warned       time.Time
	open         bool // the last warning has no line about its end yet
}

func (e *delayEpisode) observe(log *slog.Logger, now time.Time, typical time.Duration) {
	if typical >= lag.Noticeable {
		e.lastLate = now
	}
	if typical < lag.Harmful {
		e.harmfulSince = time.Time{}
	} else if e.harmfulSince.IsZero() {
		e.harmfulSince = now
	}
	lasting := typical >= lag.Harmful && now.Sub(e.harmfulSince) >= delayWarnAfter
	switch {
	case lasting && !e.open && (e.warned.IsZero() || now.Sub(e.warned) >= delayWarnEvery):
		e.open, e.warned = true, now
		log.Warn("this node is short of CPU: its scheduling delay slows calls, and can cost locks, leaderships and tasks; "+lag.Advice,
			"typical_delay", display.Duration(typical))
	case e.open && now.Sub(e.lastLate) >= delayOverAfter:
		e.open = false
		log.Info("the scheduling delay of this node is normal again", "lasted", display.Duration(e.lastLate.Sub(e.warned)+delayWarnAfter))
	}
}
