// Package lag measures scheduling delay: how long a goroutine that is due waits for a processor.
//
// A process whose processors are full reads every answer late. Timers that suspect a link, a disk or a
// peer therefore add an [Allowance] for the delay. Lease deadlines never do, because safety depends on them.
// The delay counts up to [Max], and each timeout grows by a multiple of it:
//
//	an election, or the detection of a silent link to the leader        4 delays
//	a request to a peer, a handshake, or the detection of a hung disk   6 delays
//	gossip's report of a failed node                                    10 delays at LAN pace, more above 16 members
//
// A leader or a candidate also allows for the delays that the other voters report. A false or outdated report can
// therefore extend an election timeout by 8 s at most, and one change of leader can include three such timeouts.
package lag

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// Max is the longest delay that timers allow for.
	Max = 2 * time.Second

	normal = 10 * time.Millisecond // a shorter delay counts as none
	memory = 2 * time.Second       // the longest delay counts for one to two such periods
	window = 9                     // samples of which the typical delay is the median

	// interval is the time between two samples. A load must show within an election timeout. It is no
	// multiple of the 100 ms period of a CPU quota, or every sample would fall into the part in which
	// the process runs.
	interval = 170 * time.Millisecond
)

// Allowance returns the time to add to a timeout whose answer waits for a processor so many times.
func Allowance(delay time.Duration, waits int) time.Duration {
	return time.Duration(waits) * min(delay, Max)
}

// Source is a node's transport, which runs its Meter.
type Source interface {
	SchedulingDelay() (longest, typical time.Duration)
}

// requestWaits is how many times a request and its answer may wait for a processor, with a handshake before them.
const requestWaits = 6

// Stretch returns the timeout for a request to a peer that may take d on an idle host.
func Stretch(node Source, d time.Duration) time.Duration {
	longest, _ := node.SchedulingDelay()
	return d + Allowance(longest, requestWaits)
}

// Simulated is implemented by the socket of a test that makes a node late in fake time.
type Simulated interface {
	// SimulatedDelay returns how long the node now waits for a processor.
	SimulatedDelay() time.Duration
}

// Meter measures the scheduling delay of one node. Each sample sleeps and then yields. The end of the
// sleep is late under a CPU quota or on a crowded kernel, and the yield when Go's run queue is long.
type Meter struct {
	epoch   time.Time
	due     atomic.Int64 // since epoch: when the next sample would end without any delay; 0 unless Run runs
	longest atomic.Int64
	current atomic.Int64
	typical atomic.Int64
}

// Owner holds a Meter. A public type can embed it without exporting anything.
type Owner struct{ meter *Meter }

// NewOwner returns the owner of a new Meter.
func NewOwner() Owner { return Owner{NewMeter()} }

func (o Owner) ownMeter() *Meter { return o.meter }

// MeterOf returns the Meter of a value that embeds an Owner, which is a node's transport.
func MeterOf(owner interface{ ownMeter() *Meter }) *Meter { return owner.ownMeter() }

// NewMeter returns a Meter that reports no delay until it runs.
func NewMeter() *Meter { return &Meter{epoch: time.Now()} }

// Longest returns the longest delay of the last few seconds, or 0 if that is normal. A sample that is
// overdue counts, so that a load is noticed before its first answer is missed.
func (m *Meter) Longest() time.Duration { return m.withOverdue(m.longest.Load()) }

// Current is like Longest, but forgets a single pause after two prompt samples.
func (m *Meter) Current() time.Duration { return m.withOverdue(m.current.Load()) }

func (m *Meter) withOverdue(measured int64) time.Duration {
	due := time.Duration(m.due.Load())
	if due == 0 {
		return 0
	}
	return significant(max(time.Duration(measured), time.Since(m.epoch)-due))
}

// Typical returns the median of the latest samples, or 0 if that is normal. A single pause does not raise it.
func (m *Meter) Typical() time.Duration { return significant(time.Duration(m.typical.Load())) }

func significant(delay time.Duration) time.Duration {
	if delay < normal {
		return 0
	}
	return delay
}

// Run takes samples until ctx ends. simulated is nil outside tests.
func (m *Meter) Run(ctx context.Context, simulated Simulated) {
	var past history
	var last time.Duration // the previous sample
	queue := newRunQueue()
	defer queue.report(false)
	defer m.due.Store(0)
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for {
		due := time.Since(m.epoch) + interval
		m.due.Store(int64(due))
		if !sleep(ctx, timer, interval) {
			return
		}
		queue.sample()
		if simulated != nil && !sleep(ctx, timer, simulated.SimulatedDelay()) {
			return
		}
		now := time.Since(m.epoch)
		longest, typical := past.add(now, now-due)
		m.longest.Store(int64(longest))
		m.current.Store(int64(max(now-due, last, typical)))
		last = now - due
		m.typical.Store(int64(typical))
	}
}

func sleep(ctx context.Context, timer *time.Timer, d time.Duration) bool {
	timer.Reset(d)
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// history summarizes the recent samples.
type history struct {
	began             time.Duration // of the current period
	current, previous time.Duration // the longest delay of each period
	latest            [window]time.Duration
	next              int // index in latest
}

func (h *history) add(now, delay time.Duration) (longest, typical time.Duration) {
	if now-h.began >= memory {
		h.began, h.previous, h.current = now, h.current, 0
	}
	h.current = max(h.current, delay)
	h.latest[h.next] = delay
	h.next = (h.next + 1) % window
	sorted := h.latest
	slices.Sort(sorted[:])
	return max(h.current, h.previous), sorted[window/2]
}
