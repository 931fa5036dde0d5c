//go:build procedures

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	for pattern, handler := range map[string]action{
		"ready":           s.ready,
		"leader":          s.leader,
		"term":            s.term,
		"tolerates":       s.tolerates,
		"metric/{name}":   s.metric,
		"put/{name}":      s.put,
		"has/{name}":      s.has,
		"count/{name}":    s.count,
		"write":           s.write,
		"written":         s.written,
		"lock/{name}":     s.lock,
		"holds/{name}":    s.held,
		"submit/{name}":   s.submit,
		"cron/{name}":     s.cron(workqueue.RunOnce),
		"cron-all/{name}": s.cron(workqueue.RunAll),
		"due/{name}":      s.due,
	} {
		mux.Handle("/do/"+pattern, handler)
	}
	return mux
}

// A request holds the arguments of /do/ACTION/NAME?count=1&bytes=0&seconds=0&ms=20000, shown with their defaults.
type request struct {
	name    string        // of a key, lock, queue or metric
	count   int           // of keys or tasks
	bytes   int           // of each value or task
	period  time.Duration // "seconds": a TTL, delay or interval
	timeout time.Duration // "ms"
}

func parseRequest(r *http.Request) (request, error) {
	var errs []error
	number := func(name string, fallback int) int {
		if r.FormValue(name) == "" {
			return fallback
		}
		n, err := strconv.Atoi(r.FormValue(name))
		errs = append(errs, err)
		return n
	}

	parsed := request{
		name:    r.PathValue("name"),
		count:   number("count", 1),
		bytes:   number("bytes", 0),
		period:  time.Duration(number("seconds", 0)) * time.Second,
		timeout: time.Duration(number("ms", 20000)) * time.Millisecond,
	}
	return parsed, errors.Join(errs...)
}

// An action answers a request with one line. An error replaces the answer.
type action func(context.Context, request) (string, error)

// ServeHTTP sends an action's error with status 200, because the guest's wget prints no other body.
func (a action) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parsed, err := parseRequest(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	// wget may close its half of the connection early, which cancels the request's context.
	ctx, cancel := context.WithTimeout(context.Background(), parsed.timeout)
	defer cancel()
	answer, err := a(ctx, parsed)
	if err != nil {
		answer = "error: " + err.Error()
	}
	_, _ = fmt.Fprintln(w, answer)
}
