package ui

import (
	"sync"
	"time"
)

const (
	hourStep, hourSteps = 15 * time.Second, 240
	dayStep, daySteps   = 5 * time.Minute, 288

	// maxHistories limits the queues that have a history. Each takes 18 KiB from its first sample on.
	maxHistories = 300

	// maxHistoryGap is the longest time between two samples that counts as recorded. It allows for a late sweep.
	maxHistoryGap = 2 * sweepEvery

	// quietAfter is how long a queue must have had no work before another one may take its place.
	quietAfter = time.Hour
)

// bucket sums up the samples of one step. Its fields are narrow because there are many.
type bucket struct {
	number                      uint32  // of the step, counted from 1970
	ready, running              float32 // the highest values
	succeeded, failed, attempts float32 // the increases of the counters
	seconds, attemptSeconds     float32 // the times over which those increases were seen
}

// ring keeps the latest buckets of one resolution. A bucket's position follows from its number, so a step without
// samples leaves an outdated bucket behind, which readers skip.
type ring struct {
	step    time.Duration
	buckets []bucket
}

func (r ring) numberOf(t time.Time) uint32 { return uint32(t.UnixMilli() / r.step.Milliseconds()) }
func (r ring) startOf(number uint32) int64 { return int64(number) * r.step.Milliseconds() }
func (r ring) slot(number uint32) *bucket  { return &r.buckets[number%uint32(len(r.buckets))] }

// add records a sample, and what has happened since the one before it if that is known.
func (r ring) add(before, s queueSample) {
	number := r.numberOf(s.time)
	b := r.slot(number)
	if b.number != number {
		*b = bucket{number: number}
	}
	b.ready, b.running = max(b.ready, float32(s.ready)), max(b.running, float32(s.running))
	if !s.continues(before, maxHistoryGap) {
		return
	}

	elapsed := float32(s.time.Sub(before.time).Seconds())
	b.seconds += elapsed
	b.succeeded += float32(s.succeeded - before.succeeded)
	b.failed += float32(s.failed - before.failed)
	if attempts, known := s.attemptsSince(before); known {
		b.attemptSeconds += elapsed
		b.attempts += float32(attempts)
	}
}

// series is the history of a queue over one range.
type series struct {
	Points []queuePoint `json:"points"` // one for each recorded step, with the time of its start and the highest depths
	From   int64        `json:"from"`   // Unix milliseconds
	To     int64        `json:"to"`
	Step   int64        `json:"step_ms"`
	Since  time.Time    `json:"since,omitzero"` // the queue's first sample, which may precede From

	// The totals of the recorded steps. A nil value is unknown.
	Succeeded      *int `json:"succeeded,omitempty"`
	Failed         *int `json:"failed,omitempty"`
	FailedAttempts *int `json:"failed_attempts,omitempty"`
}

func (r ring) series(now time.Time) series {
	newest := r.numberOf(now)
	oldest := newest - uint32(len(r.buckets)) + 1
	s := series{To: now.UnixMilli(), Step: r.step.Milliseconds()}
	s.From = s.To - int64(len(r.buckets)-1)*s.Step // within the oldest step

	for number := oldest; number <= newest; number++ {
		b := r.slot(number)
		if b.number != number {
			continue
		}
		p := queuePoint{Time: r.startOf(number), Ready: int(b.ready), Running: int(b.running)}
		if b.seconds > 0 {
			p.Succeeded, p.Failed = new(b.succeeded/b.seconds), new(b.failed/b.seconds)
			s.Succeeded, s.Failed = plus(s.Succeeded, b.succeeded), plus(s.Failed, b.failed)
		}
		if b.attemptSeconds > 0 {
			p.FailedAttempts = new(b.attempts / b.attemptSeconds)
			s.FailedAttempts = plus(s.FailedAttempts, b.attempts)
		}
		s.Points = append(s.Points, p)
	}
	return s
}

func plus(total *int, n float32) *int {
	if total == nil {
		return new(int(n))
	}
	return new(*total + int(n))
}

// historyRange selects one of the rings of a history.
type historyRange int

const (
	lastHour historyRange = iota
	lastDay
)

// history is the last hour and day of a queue.
type history struct {
	since  time.Time
	wanted time.Time // when the queue last had work or its history was read
	last   queueSample
	rings  [2]ring // by historyRange
}

func newHistory() *history {
	// The extra bucket is the current step, which is not complete.
	buckets := make([]bucket, hourSteps+1+daySteps+1)
	return &history{rings: [2]ring{
		lastHour: {hourStep, buckets[:hourSteps+1]},
		lastDay:  {dayStep, buckets[hourSteps+1:]},
	}}
}

// histories keeps the histories of at most maxHistories queues. Beyond that, a queue with work only replaces a quiet
// one, because busy queues that replaced each other at every sweep would all end up without a history.
type histories struct {
	mu        sync.Mutex
	queues    map[string]*history // by queueKey
	fullUntil time.Time           // no queue becomes quiet before this
}

// add records a sample, unless it follows the last one closely or its queue gets no place.
func (hs *histories) add(key string, s queueSample) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	busy := s.ready+s.running > 0
	h := hs.queues[key]
	if h == nil {
		hasPlace := len(hs.queues) < maxHistories || (busy && hs.dropQuiet(s.time))
		if !hasPlace {
			return
		}
		h = hs.create(key)
	}
	if s.time.Sub(h.last.time) < minSampleGap {
		return
	}

	if h.since.IsZero() {
		h.since = s.time
	} else if s.succeeded != h.last.succeeded || s.failed != h.last.failed || s.attempts != h.last.attempts {
		busy = true
	}
	if busy {
		h.wanted = s.time
	}

	for _, r := range h.rings {
		r.add(h.last, s)
	}
	h.last = s
}

// read returns one range of a queue's history. If admit is set, a queue without a history gets one, at the cost of the
// queue that has been quiet for longest.
func (hs *histories) read(key string, over historyRange, admit bool) series {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	h := hs.queues[key]
	switch {
	case h != nil:
	case !admit:
		h = newHistory()
	default:
		if len(hs.queues) >= maxHistories {
			delete(hs.queues, hs.quietest())
		}
		h = hs.create(key)
	}

	h.wanted = time.Now()
	s := h.rings[over].series(h.wanted)
	s.Since = h.since
	return s
}

func (hs *histories) create(key string) *history {
	if hs.queues == nil {
		hs.queues = map[string]*history{}
	}
	hs.queues[key], hs.fullUntil = newHistory(), time.Time{}
	return hs.queues[key]
}

// dropQuiet forgets a quiet queue, and reports whether there was one.
func (hs *histories) dropQuiet(now time.Time) bool {
	if now.Before(hs.fullUntil) {
		return false
	}

	key := hs.quietest()
	hs.fullUntil = hs.queues[key].wanted.Add(quietAfter)
	if now.Before(hs.fullUntil) {
		return false
	}
	delete(hs.queues, key)
	return true
}

// quietest returns the key of the history that was wanted longest ago. There must be one.
func (hs *histories) quietest() (key string) {
	for other, h := range hs.queues {
		if key == "" || h.wanted.Before(hs.queues[key].wanted) {
			key = other
		}
	}
	return key
}
