package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/telemetry/series"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	countInterval  = 10 * time.Second
	reportInterval = 30 * time.Second // of a report that has not changed
	reportLifetime = 7 * 24 * time.Hour
)

// health is what the metrics, the log and the reports of a handle share.
type health struct {
	relayed atomic.Int64
	warned  throttle.Log // by message

	mu       sync.Mutex
	status   Status
	failure  string
	failedAt time.Time
}

func (h *health) recentFailure() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.failedAt) > time.Minute {
		return ""
	}
	return h.failure
}

// problem logs why rows wait, and keeps it for the next report.
func (o *Outbox) problem(message string, err error) {
	o.health.mu.Lock()
	o.health.failure, o.health.failedAt = errorText(err), time.Now()
	o.health.mu.Unlock()
	o.warn(message, err)
}

// warn logs each message at most once a minute.
func (o *Outbox) warn(message string, err error, args ...any) {
	if o.health.warned.Allow(message, time.Minute) {
		o.log.Warn(message, append(args, "err", errorText(err))...)
	}
}

// monitor runs apart from the relay, so that a backlog also shows when no node calls Run.
func (o *Outbox) monitor() {
	defer o.monitoring.Done()
	defer o.keeper.Node.Hooks.Metrics.Attach(o.metrics)()
	for counts := new(tallies); ; wait.Sleep(o.ctx, countInterval) {
		s, err := o.status(o.ctx, counts)
		if o.ctx.Err() != nil {
			return
		}
		if err != nil {
			o.warn("outbox: the table cannot be read", err)
			s.Err = errorText(err)
		}
		o.health.mu.Lock()
		o.health.status = s
		o.health.mu.Unlock()
		if err := o.report(s); err != nil { // the relay has the same failure, and warns of it
			o.log.Debug("outbox: the report cannot be stored", "err", err)
		}
	}
}

func (o *Outbox) metrics(add series.Add) {
	o.health.mu.Lock()
	s := o.health.status
	o.health.mu.Unlock()
	var age, unreadable float64
	if s.Waiting > 0 {
		age = max(s.At.Sub(s.Oldest).Seconds(), 0)
	}
	if s.Unreadable {
		unreadable = 1
	}
	add(series.OutboxWaiting, float64(s.Waiting), o.name)
	add(series.OutboxAge, age, o.name)
	add(series.OutboxParked, float64(s.Parked), o.name)
	add(series.OutboxUnreadable, unreadable, o.name)
	add(series.OutboxRelayed, float64(o.health.relayed.Load()), o.name)
}

// report stores s for [Reports], unless the stored one is as good.
func (o *Outbox) report(s Status) error {
	ctx, cancel := context.WithTimeout(o.ctx, countInterval)
	defer cancel()
	key := o.key(reportDir, o.table.header.Load().identity)
	if key != o.reportKey { // the table was truncated, and the old report would never change again
		if _, err := o.keys.Delete(ctx, o.reportKey); err != nil {
			return err
		}
		o.reportKey = key
	}
	e, err := o.keys.Get(ctx, key)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return err
	}
	var old Status
	if json.Unmarshal(e.Value, &old) == nil && !s.supersedes(old) {
		return nil
	}
	value, err := json.Marshal(s)
	if err == nil {
		_, err = o.keys.Put(ctx, key, value, kv.IfRev(e.Rev), kv.Retain(reportLifetime))
	}
	return err
}

// supersedes lets one node keep reporting until it stops, or another one knows more.
func (s Status) supersedes(old Status) bool {
	age := s.At.Sub(old.At).Abs()
	if s.Node == old.Node {
		return age >= reportInterval || s.Waiting != old.Waiting || s.Parked != old.Parked || s.Err != old.Err
	}
	return age > reportInterval+countInterval || (!s.Unreadable && (old.Unreadable || (s.Err != "" && old.Err == "")))
}
