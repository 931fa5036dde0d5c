//go:build procedures

package webtest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	clients        = 300
	clientInterval = 1500 * time.Millisecond // between the requests of one client
	requestTimeout = 5 * time.Second
	uploadInterval = 400 * time.Millisecond
)

var routes = []string{"put", "swap", "lock", "limit", "submit"}

// A load sends requests at a fixed rate, whether or not earlier ones have ended.
type load struct {
	start    time.Time
	down     [processes]atomic.Bool // as a load balancer knows it
	requests sync.WaitGroup

	mu        sync.Mutex
	results   []result
	abandoned int
}

// A result belongs to a request whose client stayed.
type result struct {
	route    string
	at, took time.Duration
	err      error
}

func (l *load) now() time.Duration { return time.Since(l.start) }

// run sends requests until ctx ends, and waits for their results.
func (l *load) run(ctx context.Context) {
	var senders sync.WaitGroup
	for i := range clients {
		senders.Go(func() {
			// Each client has its own connection. One to another process, after a failover, does not stay open.
			client := &http.Client{Transport: &http.Transport{IdleConnTimeout: 2 * clientInterval}}
			defer client.CloseIdleConnections()
			every(ctx, rand.N(clientInterval), clientInterval, func() { l.send(client, i%processes, routes[rand.N(len(routes))]) })
		})
	}

	// Uploads have large answers. They go to one process, where those of abandoned calls would soon reach a limit.
	uploader := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	every(ctx, 0, uploadInterval, func() { l.send(uploader, 0, "upload") })

	senders.Wait()
	l.requests.Wait()
}

// send starts a request. Some clients disconnect at about the time that a call takes.
func (l *load) send(client *http.Client, target int, route string) {
	if l.down[target].Load() {
		target = (target + 1) % processes
	}
	share, patience := 0.2, 5*time.Millisecond
	if route == "upload" {
		share, patience = 0.8, 15*time.Millisecond
	}
	timeout, leaves := requestTimeout, rand.Float64() < share
	if leaves {
		timeout = rand.N(patience)
	}

	l.requests.Go(func() {
		at := l.now()
		_, err := post(client, fmt.Sprintf("http://%s/%s/%d", httpAddr(target), route, rand.N(20)), timeout)
		took := l.now() - at

		l.mu.Lock()
		defer l.mu.Unlock()
		if !leaves {
			l.results = append(l.results, result{route, at, took, err})
		} else if err != nil {
			l.abandoned++
		}
	})
}

func post(client *http.Client, url string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return nil, err
	}

	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}

// every calls f after first, and then after each interval, until ctx ends.
func every(ctx context.Context, first, interval time.Duration, f func()) {
	for timer := time.NewTimer(first); ; f() {
		select {
		case <-timer.C:
			timer.Reset(interval)
		case <-ctx.Done():
			return
		}
	}
}
