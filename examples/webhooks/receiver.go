package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"
)

// receiver is a tenant's server, on a free port of the loopback interface.
type receiver struct {
	tenant string
	server *httptest.Server

	mu        sync.Mutex
	status    int       // of its answers; 429 lasts for a second from the first request
	busyUntil time.Time // the end of that second
	events    []int
	refused   int
}

func newReceiver(tenant string, status int) *receiver {
	r := &receiver{tenant: tenant, status: status}
	r.server = httptest.NewServer(r)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var event int
	if err := json.NewDecoder(req.Body).Decode(&event); err != nil {
		http.Error(w, "the body is not an event", http.StatusBadRequest)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.status == http.StatusTooManyRequests {
		if r.busyUntil.IsZero() {
			r.busyUntil = time.Now().Add(time.Second)
		}
		if time.Now().Before(r.busyUntil) {
			w.Header().Set("Retry-After", "1")
		} else {
			r.status = http.StatusOK
		}
	}

	if r.status == http.StatusOK {
		r.events = append(r.events, event)
	} else {
		r.refused++
	}
	w.WriteHeader(r.status)
}

func (r *receiver) repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = http.StatusOK
}

func (r *receiver) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return fmt.Sprintf("%s has the events %v; requests refused: %d", r.tenant, r.events, r.refused)
}
