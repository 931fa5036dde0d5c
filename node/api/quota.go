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

// account is what the limits apply to. A caller's WaitTask calls have their own, or they could use up the
// streams that its workers need to reserve and run the awaited tasks.
type account struct {
	caller    string
	taskWaits bool
}

// quotas counts what each caller has open.
type quotas struct {
	limits  usage
	budgets budgets

	mu    sync.Mutex
	used  map[account]usage // only accounts that have something
	total usage
}

func (q *quotas) take(a account, c class) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.used[a]
	if u[c] >= q.limits[c] {
		return refuse(errCallerLimit, "it has %d open %s on this node", u[c], classNames[c])
	}
	if q.used == nil {
		q.used = map[account]usage{}
	}
	u[c]++
	q.total[c]++
	q.used[a] = u
	return nil
}

func (q *quotas) release(a account, c class) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.used[a]
	u[c]--
	q.total[c]--
	q.used[a] = u
	if u == (usage{}) {
		delete(q.used, a)
	}
}

func (q *quotas) has(caller string, c class) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used[account{caller: caller}][c] > 0
}

func (q *quotas) open() usage {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.total
}
