package modeltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// Times are as short as the nodes allow, because a seed's cost grows with its fake time.
const (
	lease   = 3 * time.Second
	timeout = 1500 * time.Millisecond
	backoff = 500 * time.Millisecond
)

// dice makes the random choices of a seed.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// upTo returns a duration from 10 ms to most.
func (d dice) upTo(most time.Duration) time.Duration {
	const step = 10 * time.Millisecond
	return time.Duration(1+d.Int64N(int64(most/step))) * step
}

func pick[T any](d dice, all ...T) T { return all[d.IntN(len(all))] }

// subset keeps about a third, two thirds or all of the elements, and at least one.
func subset[T any](d dice, all ...T) []T {
	thirds, kept := 1+d.IntN(3), d.IntN(len(all))
	var some []T
	for i, v := range all {
		if i == kept || d.IntN(3) < thirds {
			some = append(some, v)
		}
	}
	return some
}

type workerKind string

const (
	single   workerKind = "single"
	batch    workerKind = "batch"
	reserved workerKind = "reserved"
	viaAPI   workerKind = "API"
)

type fault string

const (
	crash fault = "crash"
	leave fault = "leave"
	cut   fault = "cut"   // the node is cut off from the others
	drain fault = "drain" // the node's workers stop and start again
)

// plan is what a seed decides before its cluster starts.
type plan struct {
	nodes, voters int
	queues        [2]queuePlan
	poolSize      int // of the pool that a node's Handle calls of durable queues share; 0 is none
	options       []taskOption
	behaviors     []behavior
	actions       []action
	faults        []fault
	deletion      *workqueue.DeleteOptions // nil keeps the queues at the end
}

type queuePlan struct {
	config  workqueue.Config
	workers workqueue.Workers
	batch   workqueue.Batch
	kinds   []workerKind // by node
}

func (p *queuePlan) volatile() bool           { return p.config.Mode == workqueue.Volatile }
func (p *queuePlan) pooled(node int) bool     { return p.workers.Pool != nil && p.kinds[node] == single }
func (p *queuePlan) has(kind workerKind) bool { return slices.Contains(p.kinds, kind) }

func drawPlan(d dice) plan {
	p := plan{
		nodes: pick(d, 1, 1, 1, 2, 2, 2, 3, 3), voters: 1,
		options:   subset(d, taskOptions...),
		behaviors: subset(d, behaviors...),
		actions:   subset(d, actions...),
	}
	if p.nodes == 3 && d.oneIn(2) { // rarely, because three voters cost several times as much
		p.voters = 3
	}
	p.queues = [2]queuePlan{drawQueue(d, p.nodes, false), drawQueue(d, p.nodes, d.oneIn(5))}
	if !d.oneIn(3) {
		p.faults = subset(d, crash, leave, cut, drain)
	}
	if d.oneIn(5) {
		p.deletion = &workqueue.DeleteOptions{Force: !d.oneIn(3)}
	}
	if d.oneIn(3) {
		p.drawPool(d)
	}
	return p
}

// drawPool also makes sure that the first node uses the pool. Each node replaces it with one of its own.
func (p *plan) drawPool(d dice) {
	p.poolSize = 1 + d.IntN(4)
	for i := range p.queues {
		if q := &p.queues[i]; !q.volatile() {
			q.kinds[0] = single
			q.workers.Pool, q.workers.Weight, q.workers.Priority = workqueue.NewPool(p.poolSize), d.IntN(4), d.IntN(2)
		}
	}
}

func drawQueue(d dice, nodes int, volatile bool) queuePlan {
	p := queuePlan{
		config: workqueue.Config{
			MaxAttempts: 2 + d.IntN(2), Timeout: timeout, Lease: lease,
			Backoff: func(int, error) time.Duration { return backoff },
			Steal:   workqueue.Steal{Off: d.oneIn(6), SameZone: d.oneIn(6), Batch: pick(d, 0, 0, 1)},
		},
		workers: workqueue.Workers{N: 1 + d.IntN(3), Drain: d.upTo(time.Second)},
		batch:   workqueue.Batch{Size: 1 + d.IntN(5), Wait: d.upTo(time.Second)},
	}
	if d.oneIn(3) {
		p.workers.Use = []workqueue.Middleware{markContext}
	}
	kinds := []workerKind{single, batch, reserved, viaAPI}
	if volatile {
		kinds = kinds[:2]
	}
	if kinds = subset(d, kinds...); d.oneIn(2) {
		kinds = []workerKind{pick(d, kinds...)}
	}
	for range nodes {
		p.kinds = append(p.kinds, pick(d, kinds...))
	}
	switch c := &p.config; {
	case volatile:
		c.Mode, c.MaxReady = workqueue.Volatile, pick(d, 0, 0, 10)
		if c.AtMostOnce = d.oneIn(3); c.AtMostOnce {
			c.MaxAttempts = 1
		}
	default:
		c.MaxReady, c.Concurrency, c.ConcurrencyPerKey = pick(d, 0, 0, 10), pick(d, 0, 0, 0, 1, 3), d.IntN(3)
		c.KeepPayloads = d.oneIn(2)
		if d.oneIn(3) {
			c.Rate = drawRate(d)
		}
		if d.oneIn(3) {
			c.RatePerKey = drawRate(d)
		}
		c.MaxReadyPerKey = pick(d, 0, 0, 4)
		if d.oneIn(5) {
			c.Retention, c.DeadRetention = time.Second+d.upTo(3*time.Second), time.Second+d.upTo(6*time.Second)
		}
	}
	return p
}

func drawRate(d dice) workqueue.Rate {
	return workqueue.Rate{Starts: pick(d, 2, 5, 20), Per: pick(d, time.Second, 2*time.Second), Burst: pick(d, 1, 3, 10)}
}

func drawOverrides(d dice) (o workqueue.Overrides) {
	for o == (workqueue.Overrides{}) {
		o.Concurrency, o.ConcurrencyPerKey = pick(d, 0, 0, 1, 2, workqueue.Unlimited), pick(d, 0, 0, 1, workqueue.Unlimited)
		o.Rate = pick(d, workqueue.Rate{}, drawRate(d), drawRate(d), workqueue.Rate{Starts: workqueue.Unlimited})
		o.RatePerKey = pick(d, workqueue.Rate{}, workqueue.Rate{}, drawRate(d), workqueue.Rate{Starts: workqueue.Unlimited})
		o.MaxReadyPerKey = pick(d, 0, 0, 3, workqueue.Unlimited)
	}
	return o
}

func (p plan) String() string {
	s := fmt.Sprintf("%d nodes, %d voters, pool of %d, faults %v, behaviors %v", p.nodes, p.voters, p.poolSize, p.faults, p.behaviors)
	for i, q := range p.queues {
		s += fmt.Sprintf("\nq%d: %v %+v %+v %+v", i, q.kinds, q.workers, q.batch, q.config)
	}
	return s
}
