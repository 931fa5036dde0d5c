package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
	"github.com/clatter-go/clatter/workqueue/shard"
)

const (
	pageSize    = 50 // rows of a list
	viewTimeout = 5 * time.Second
	maxViews    = 32 // at a time, since each can read a few MiB to show much less
)

// A view reads a bounded amount of data for a page. Its result is sent as JSON.
type view func(d *dashboard, ctx context.Context, r request) (any, error)

// views are served at _clatter/api/NAME. The page that shows each is in assets/pages.
var views = map[string]view{
	"status":     (*dashboard).status,
	"overview":   (*dashboard).overview,
	"locks":      (*dashboard).locks,
	"lock":       (*dashboard).lock,
	"elections":  (*dashboard).elections,
	"sessions":   (*dashboard).sessions,
	"queues":     (*dashboard).queueList,
	"queue":      (*dashboard).queue,
	"history":    (*dashboard).history,
	"steals":     (*dashboard).steals,
	"tasks":      (*dashboard).tasks,
	"task":       (*dashboard).task,
	"search":     (*dashboard).searchTasks,
	"count":      (*dashboard).countTasks,
	"identify":   (*dashboard).identifyTasks,
	"errors":     (*dashboard).countErrors,
	"unsearched": (*dashboard).countUnsearched,
	"schedule":   (*dashboard).schedule,
	"sagas":      (*dashboard).sagas,
	"runs":       (*dashboard).sagaRuns,
	"run":        (*dashboard).sagaRun,
	"twophase":   (*dashboard).coordinators,
	"services":   (*dashboard).services,
	"service":    (*dashboard).service,
	"sites":      (*dashboard).sites,
	"shards":     (*dashboard).shardGroups,
	"shardgroup": (*dashboard).shardGroup,
	"counters":   (*dashboard).counters,
	"limiters":   (*dashboard).limiters,
	"limiter":    (*dashboard).limiter,
	"keys":       (*dashboard).keys,
	"key":        (*dashboard).key,
	"events":     (*dashboard).events,
}

// request holds the parameters of a view and the permissions of its caller.
type request struct {
	url.Values
	http       *http.Request
	readValues bool
}

var (
	errForbidden = errors.New("not allowed")
	errNotFound  = ask.ErrNotFound
)

func (d *dashboard) authorize(r *http.Request, p Permission) error {
	if d.cfg.Authorize == nil {
		return fmt.Errorf("%w: this dashboard is read-only; the host enables values and actions with ui.Config.Authorize", errForbidden)
	}
	if err := d.cfg.Authorize(r, p); err != nil {
		return fmt.Errorf("%w: %v", errForbidden, err)
	}
	return nil
}

func (d *dashboard) serveView(w http.ResponseWriter, r *http.Request, name string) {
	read, ok := views[name]
	if !ok {
		writeError(w, fmt.Errorf("view %s: %w", display.Quote(name), errNotFound))
		return
	}
	result, err := d.readView(r, read)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, result)
}

// readView runs a view once fewer than maxViews are running.
func (d *dashboard) readView(r *http.Request, read view) (any, error) {
	select {
	case d.viewing <- struct{}{}:
		defer func() { <-d.viewing }()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	ctx, cancel := context.WithTimeout(r.Context(), stretch(d.node, viewTimeout))
	defer cancel()
	if _, err := d.node.Status(ctx); err != nil {
		return nil, fmt.Errorf("node %s: %w", d.node.Name(), err)
	}
	select {
	case <-d.recorder.use():
	case <-ctx.Done():
	}
	return read(d, ctx, request{r.URL.Query(), r, d.authorize(r, ReadValues) == nil})
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, "encode the response: "+display.Text(err.Error()), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(display.JSON(body)) // the client has gone
}

func writeError(w http.ResponseWriter, err error) {
	writeJSON(w, httpStatus(err), map[string]string{"error": err.Error()})
}

func httpStatus(err error) int {
	is := func(targets ...error) bool {
		for _, target := range targets {
			if errors.Is(err, target) {
				return true
			}
		}
		return false
	}
	switch {
	case is(errForbidden):
		return http.StatusForbidden
	case is(errNotFound, inspect.ErrNoLimiter, kv.ErrNotFound, session.ErrNotFound,
		workqueue.ErrNotFound, workqueue.ErrNoQueue, saga.ErrNotFound, shard.ErrNotFound):
		return http.StatusNotFound
	case is(consensus.ErrInvalid):
		return http.StatusBadRequest
	case is(consensus.ErrNoQuorum, consensus.ErrUnknown, consensus.ErrStale, consensus.ErrClosed, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	}
	return http.StatusConflict // the cluster refused
}
