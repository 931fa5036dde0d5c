package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

// askErasureLimit is how often a node without a replica reads the limit, while it has a retired log.
const askErasureLimit = 10 * time.Second

// erasureWatch reports deleted data that stays in this node's files. Only mind writes it.
type erasureWatch struct {
	retiredOverdue atomic.Bool

	retiredSince time.Time     // since when this process has known of a retired log; zero if there is none
	limit        time.Duration // erasure_seconds; 0 if it is not known, or the cluster version has none
	askedAt      time.Time

	logged throttle.Log
	warned bool
}

// erasureOverdue returns Status.ErasureOverdue.
func (e *Engine) erasureOverdue() string {
	if e.erasure.retiredOverdue.Load() {
		return "the log of the node's earlier Raft ID is kept until the cluster can lose a voter, because it may be the last copy"
	}
	if v := e.replica(); v != nil {
		return display.Text(v.ErasureOverdue())
	}
	return ""
}

// watchErasure logs when erasure becomes overdue, and when that ends. retired says that the directory has a retired log.
func (e *Engine) watchErasure(ctx context.Context, retired bool) {
	w := &e.erasure
	switch {
	case !retired:
		w.retiredSince = time.Time{}
	case w.retiredSince.IsZero():
		w.retiredSince = time.Now()
	default:
		e.learnErasureLimit(ctx)
	}
	w.retiredOverdue.Store(retired && w.limit > 0 && time.Since(w.retiredSince) > w.limit)

	switch cause := e.erasureOverdue(); {
	case cause != "" && w.logged.Allow("", time.Hour):
		w.warned = true
		e.cfg.Logger.Warn("consensus: deleted data stays in this node's files beyond the limit erasure_seconds", "cause", cause)
	case cause == "" && w.warned:
		w.warned = false
		e.cfg.Logger.Info("consensus: the erasure of deleted data is no longer overdue")
	}
}

// learnErasureLimit keeps the last known limit if the cluster does not answer.
func (e *Engine) learnErasureLimit(ctx context.Context) {
	w := &e.erasure
	if v := e.replica(); v != nil {
		w.limit = v.ErasureLimit()
		return
	}
	if !e.driver.Linked() || time.Since(w.askedAt) < askErasureLimit {
		return
	}

	w.askedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, err := ask.Summary(1).From(ctx, e.Client())
	if err != nil {
		return
	}
	for _, b := range all.Bounds {
		if b.Name == "erasure_seconds" {
			w.limit = time.Duration(min(b.Max, command.MostErasureSeconds)) * time.Second
		}
	}
}
