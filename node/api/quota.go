package api

import "sync"

// class is what a limit counts.
type class int

const (
	ordinary class = iota
	urgent         // renews or gives back, so other calls must not crowd it out
	waiting
	sessions
	lookups // names of services, each of which the node watches for a while
	classes
)

var classNames = [classes]string{"requests", "renewals", "streams", "sessions", "lookups"}

type usage [classes]int

// quotas counts what each caller has open.
type quotas struct {
	limits  usage
	budgets budgets

	mu    sync.Mutex
	used  map[string]usage // only callers that have something
	total usage
}

func (q *quotas) take(caller string, c class) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.used[caller]
	if u[c] >= q.limits[c] {
		return refuse(errCallerLimit, "it has %d open %s on this node", u[c], classNames[c])
	}
	if q.used == nil {
		q.used = map[string]usage{}
	}
	u[c]++
	q.total[c]++
	q.used[caller] = u
	return nil
}

func (q *quotas) release(caller string, c class) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.used[caller]
	u[c]--
	q.total[c]--
	if q.used[caller] = u; u == (usage{}) {
		delete(q.used, caller)
	}
}

func (q *quotas) has(caller string, c class) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used[caller][c] > 0
}

func (q *quotas) open() usage {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.total
}
