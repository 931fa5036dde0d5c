package executor

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// nearTrip is the time of a request for tasks below which the usual prefetch covers it.
	nearTrip = 10 * time.Millisecond
	// lightBytes of tasks may arrive during a request without making it much slower, even on a narrow link.
	lightBytes = 32 << 10
	// probeJobs is the least target with which a node asks for several tasks at once, and so learns of a backlog.
	// While tasks are scarce, a node with fewer workers has that target for one in probeEvery requests.
	probeJobs, probeEvery = 3, 8
	// plentyOfTasks at once show a backlog for the next trip, because the cluster fills a large request in uneven parts.
	plentyOfTasks = 32
)

// distance estimates how many jobs a node needs in reserve, because its requests for more take a round trip.
type distance struct {
	trip     atomic.Int64 // ns that a request takes if it waits behind no tasks
	finished atomic.Int64 // attempts since counted
	rate     atomic.Int64 // attempts a second, recently
	requests atomic.Int64
	scarce   atomic.Bool // the queue could not fill a request at once

	mu       sync.Mutex // guards what follows, and the writes of trip, rate and scarce
	previous time.Duration
	counted  time.Time
	plenty   time.Time // when plentyOfTasks last arrived at once
}

// NoteRequest records how long a request for tasks took, and how many bytes of tasks arrived meanwhile.
func (x *Executor) NoteRequest(took time.Duration, bytes int) {
	d := &x.distance
	d.mu.Lock()
	defer d.mu.Unlock()

	// Only two light requests in a row raise the estimate. One slow request may have met an election, and
	// a heavy one may have waited for a full link, which more claims would only fill further.
	trip := time.Duration(d.trip.Load())
	switch {
	case d.counted.IsZero():
		trip, d.previous, d.counted = took, took, time.Now()
	case bytes <= lightBytes:
		trip, d.previous = min(took, d.previous), took
	default:
		trip = min(took, trip)
	}
	d.trip.Store(int64(trip))
	d.requests.Add(1)

	if elapsed := time.Since(d.counted); elapsed >= max(trip, nearTrip) {
		rate := int64(float64(d.finished.Swap(0)) / elapsed.Seconds())
		d.rate.Store(max(rate, d.rate.Load()*3/4))
		d.counted = time.Now()
	}
}

// NoteAssignment records that tasks have arrived, and whether they have left a part of the request unfilled. A single
// task that completes a request says nothing, because it may be the last of many that came one by one.
func (x *Executor) NoteAssignment(tasks int, unfilled bool) {
	d := &x.distance
	d.mu.Lock()
	defer d.mu.Unlock()

	if tasks >= plentyOfTasks {
		d.plenty = time.Now()
	}
	if unfilled || tasks > 1 {
		d.scarce.Store(unfilled && time.Since(d.plenty) > time.Duration(d.trip.Load()))
	}
}

// isDistant reports whether the node should keep jobs in reserve for the time of its requests.
func (x *Executor) isDistant() bool {
	return time.Duration(x.distance.trip.Load()) >= nearTrip && !x.Options.AtMostOnce // a crash would lose the jobs that wait, too
}

// ForDistance is how many jobs should wait here to cover the round trip of a request for more, and 0 on a local network.
func (x *Executor) ForDistance() int {
	if !x.isDistant() {
		return 0
	}

	// A request may have to wait for the one before it, and small requests are put off.
	ahead := min(time.Duration(x.distance.trip.Load())*5/2, maxHeadStart)
	jobs := x.finishedIn(ahead, math.MaxInt32, x.steady.mean.Load(), ahead/2)

	// Tasks and batches that take longer than maxHeadStart go to whoever is free first.
	if time.Duration(jobs)*maxHeadStart < time.Duration(x.Capacity())*ahead {
		return 0
	}

	// The queue deals scarce tasks in turn, so a reserve would take them from workers that could start them at once.
	if x.distance.scarce.Load() {
		if x.distance.requests.Load()%probeEvery != 0 {
			return 0
		}
		return min(jobs, max(probeJobs-x.Capacity(), 0))
	}

	// If the link limits the workers, their own speed would ask for far more than can arrive.
	achievable := int(2*float64(x.distance.rate.Load())*ahead.Seconds()) + 1
	return min(jobs, achievable, maxBacklog)
}
