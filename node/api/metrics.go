package api

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/series"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/node/internal/operator"
)

// problem is an event that an operator should hear of.
type problem int

const (
	unauthenticated problem = iota
	atLimit
	expired
	hung
)

var problemKinds = [...]struct{ name, log string }{
	unauthenticated: {operator.APIUnauthenticated, "an API caller could not be authenticated"},
	atLimit:         {operator.APILimit, "an API caller is at its limit"},
	expired:         {operator.APIExpired, "an API caller stopped renewing its session"},
	hung: {operator.APIHung, "an API worker is stuck in a handler whose attempt has ended: " +
		"give a cancelled handler ten minutes to finish; otherwise restart the worker"},
}

const (
	logInterval = 10 * time.Second
	reportFor   = 10 * time.Minute // to clatter doctor
)

type problems struct {
	mu   sync.Mutex
	seen [len(problemKinds)]struct {
		total uint64
		last  string
		at    time.Time
	}
	logged throttle.Log
}

func (h *Handler) note(p problem, c *caller, detail string) {
	detail = display.Text(fmt.Sprintf("%.256s at %.64s: %.300s", cmp.Or(c.Name, "a caller"), c.addr, detail))
	h.problems.mu.Lock()
	s := &h.problems.seen[p]
	s.total++
	s.last, s.at = detail, time.Now()
	total, due := s.total, h.problems.logged.Allow(problemKinds[p].name, logInterval)
	h.problems.mu.Unlock()
	if due {
		h.log.Warn(problemKinds[p].log, "detail", detail, "total", total)
	}
}

func (h *Handler) describeProblems(d *operator.Details) {
	h.describeHung(d)
	p := &h.problems
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range p.seen {
		if time.Since(s.at) < reportFor {
			d.API = append(d.API, operator.APIProblem{Kind: problemKinds[i].name, Total: s.total, Last: s.last})
		}
	}
}

func (h *Handler) collect(add series.Add) {
	for _, rt := range h.routes {
		for i := range rt.results {
			if n := rt.results[i].Load(); n > 0 {
				add(series.APIRequests, float64(n), rt.name, outcomes[i])
			}
		}
	}
	for c, n := range h.quotas.open() {
		add(series.APIOpen, float64(n), classNames[c])
	}
	for _, b := range h.quotas.budgets.ofBytes() {
		add(series.APIBytes, float64(b.inUse()), b.name)
	}
	h.problems.mu.Lock()
	seen := h.problems.seen
	h.problems.mu.Unlock()
	for i, s := range seen {
		add(series.APIProblems, float64(s.total), problemKinds[i].name)
	}
}
