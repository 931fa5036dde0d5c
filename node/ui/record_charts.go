package ui

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
)

const (
	maxPoints        = 300 // five minutes
	maxChartedQueues = 300
	window           = 5               // rates and quantiles are taken over so many samples
	maxGap           = 5 * time.Second // no rate is computed across a longer pause
	minSampleGap     = sampleEvery * 3 / 4
)

// clusterPoint is one sample of the overview's charts. A nil value is unknown. Times are in seconds.
type clusterPoint struct {
	Time     int64    `json:"t"` // Unix milliseconds
	Commits  *float32 `json:"commits,omitempty"`
	Tasks    *float32 `json:"tasks,omitempty"`
	Ready    *float32 `json:"ready,omitempty"`
	Locks    *float32 `json:"locks,omitempty"`
	Sessions *float32 `json:"sessions,omitempty"`
	Calls    *float32 `json:"calls,omitempty"`
	Call     *spread  `json:"call,omitempty"`
	Wait     *spread  `json:"wait,omitempty"`
	Run      *spread  `json:"run,omitempty"`
}

type spread struct {
	P50 float32 `json:"p50"`
	P99 float32 `json:"p99"`
}

// totals are the cumulative figures from which points are computed.
type totals struct {
	time            time.Time
	applied         uint64
	tasks           int
	call, wait, run node.Histogram
}

type queueSample struct {
	time                              time.Time
	ready, running, succeeded, failed int
	attempts                          int // that have failed
	hasAttempts                       bool
}

// continues reports whether rates can be computed from an earlier sample. They cannot after a longer
// pause, or if a counter went back, as it does after a restore or when a queue is deleted.
func (s queueSample) continues(old queueSample, longestPause time.Duration) bool {
	attempts, known := s.attemptsSince(old)
	fell := s.succeeded < old.succeeded || s.failed < old.failed || (known && attempts < 0)
	return !fell && s.time.Sub(old.time) <= longestPause
}

func (s queueSample) attemptsSince(old queueSample) (n int, known bool) {
	return s.attempts - old.attempts, s.hasAttempts && old.hasAttempts
}

func (s queueSample) pointSince(old queueSample) queuePoint {
	elapsed := s.time.Sub(old.time)
	p := queuePoint{
		Time: s.time.UnixMilli(), Ready: s.ready, Running: s.running,
		Succeeded: rate(s.succeeded-old.succeeded, elapsed), Failed: rate(s.failed-old.failed, elapsed),
	}
	if attempts, known := s.attemptsSince(old); known {
		p.FailedAttempts = rate(attempts, elapsed)
	}
	return p
}

type queuePoint struct {
	Time      int64    `json:"t"`
	Ready     int      `json:"ready"`
	Running   int      `json:"running"`
	Succeeded *float32 `json:"succeeded,omitempty"` // per second
	Failed    *float32 `json:"failed,omitempty"`

	// FailedAttempts includes those that are retried. It is nil for a volatile queue.
	FailedAttempts *float32 `json:"failed_attempts,omitempty"`
}

// queueKey separates a volatile queue from a durable one of the same name.
func queueKey(name string, volatile bool) string {
	if volatile {
		return "v" + name
	}
	return "d" + name
}

type charts struct {
	histories histories

	mu       sync.Mutex
	finished int // tasks that were seen to finish, in all queues
	totals   []totals
	cluster  []clusterPoint
	queues   recent[[]queueSample]
}

// chart adds a point to every chart, and the count of dead tasks to s.
func (r *recorder) chart(ctx context.Context, s *snapshot) {
	ready := 0
	if s.quorum {
		r.sampleDurable(ctx, s)
		for _, q := range s.state.Queues.First {
			ready += q.Ready
		}
	}
	for _, q := range first(r.queues.Volatile(ctx), maxChartedQueues/3) {
		r.charts.addQueue(queueKey(q.Name, true), s.sampleOf(&q, true))
		ready += q.Ready
	}
	r.charts.addCluster(s, ready, r.node.Activity())
}

func (c *charts) addCluster(s *snapshot, ready int, a node.Activity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := totals{time: time.Now(), applied: s.raft.Applied, tasks: c.finished}
	for _, call := range a.Calls {
		now.call = now.call.Add(call.Took)
	}
	for _, l := range a.Locks {
		if l.Kind != "election" { // a candidate waits for as long as the leader is healthy
			now.wait = now.wait.Add(l.Wait)
		}
	}
	for _, q := range a.Queues {
		now.run = now.run.Add(q.Run)
	}
	if n := len(c.totals); n > 0 && now.time.Sub(c.totals[n-1].time) > maxGap {
		c.totals = nil
	}
	c.totals = appendBounded(c.totals, now, window+1)

	p, old := clusterPoint{Time: now.time.UnixMilli()}, c.totals[0]
	elapsed := now.time.Sub(old.time)
	if old.applied > 0 { // a node without a replica has applied nothing
		p.Commits = rate(int(now.applied)-int(old.applied), elapsed)
	}
	if s.quorum {
		p.Tasks, p.Ready = rate(now.tasks-old.tasks, elapsed), new(float32(ready))
		p.Locks, p.Sessions = new(float32(s.state.Locks.Used)), new(float32(s.state.Sessions.Total))
	}
	calls := now.call.Sub(old.call)
	p.Calls, p.Call = rate(int(calls.Count()), elapsed), spreadOf(calls)
	p.Wait, p.Run = spreadOf(now.wait.Sub(old.wait)), spreadOf(now.run.Sub(old.run))
	c.cluster = appendBounded(c.cluster, p, maxPoints)
}

// rate is nil if a counter went back, as it does after a restore or when a queue is deleted.
func rate(delta int, elapsed time.Duration) *float32 {
	if delta < 0 || elapsed <= 0 {
		return nil
	}
	return new(float32(float64(delta) / elapsed.Seconds()))
}

func spreadOf(h node.Histogram) *spread {
	if h.Count() == 0 {
		return nil
	}
	return &spread{float32(h.Quantile(0.5).Seconds()), float32(h.Quantile(0.99).Seconds())}
}

func (c *charts) clusterPoints() []clusterPoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.cluster)
}

// addQueue adds a sample to a queue's charts of all ranges. It ignores one that follows the last one
// closely, so pages may add theirs as well.
func (c *charts) addQueue(key string, s queueSample) {
	c.histories.add(key, s)

	c.mu.Lock()
	defer c.mu.Unlock()
	samples := c.queues.use(key)
	if n := len(*samples); n > 0 {
		last := (*samples)[n-1]
		elapsed := s.time.Sub(last.time)
		if elapsed < minSampleGap {
			return
		}
		if elapsed <= maxGap {
			c.finished += max(0, s.succeeded+s.failed-last.succeeded-last.failed)
		}
	}
	*samples = appendBounded(*samples, s, maxPoints)
}

// queuePoints returns the last n points of a queue. Rates start anew after a gap or a fall of the counters.
func (c *charts) queuePoints(key string, n int) (points []queuePoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	samples, from := c.queues.get(key), 0
	for i, s := range samples {
		from = max(from, i-window)
		if i > 0 && !s.continues(samples[i-1], maxGap) {
			from = i
		}
		if i >= len(samples)-n {
			points = append(points, s.pointSince(samples[from]))
		}
	}
	return points
}
