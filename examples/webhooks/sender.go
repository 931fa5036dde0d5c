package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// delivery is one event on its way to a tenant's server.
type delivery struct {
	URL   string
	Event int
}

// sender delivers each tenant's events in order and without gaps.
type sender struct {
	queue  *workqueue.Queue[delivery]
	client *http.Client // if tenants choose their URLs, it must refuse addresses inside your network
}

func newSender(n *node.Node) (*sender, error) {
	q, err := workqueue.Open[delivery](n, "deliveries", workqueue.Config{
		RatePerKey:     workqueue.Rate{Starts: 20},
		MaxReadyPerKey: 10_000,
		Timeout:        30 * time.Second,

		// A real service retries for a day or more.
		MaxAttempts: 3,
		Backoff:     func(int, error) time.Duration { return 50 * time.Millisecond },
	})
	return &sender{queue: q, client: &http.Client{Transport: &http.Transport{}}}, err
}

func (s *sender) send(ctx context.Context, tenant, url string, event int) (workqueue.TaskID, error) {
	return s.queue.Submit(ctx, delivery{URL: url, Event: event}, workqueue.FairKey(tenant), workqueue.OrderKey(tenant))
}

func (s *sender) deliver(ctx context.Context, t *workqueue.Task[delivery]) error {
	retryAfter, err := s.post(ctx, t.ID, t.Payload)
	interrupted := errors.Is(context.Cause(ctx), workqueue.ErrDraining) // a shutdown is no failure
	switch {
	case err != nil && t.LastAttempt && !interrupted:
		t.PauseKey(math.MaxInt64) // later events wait for replay
	case retryAfter > 0:
		t.PauseKey(retryAfter)
	}
	return err
}

// replay continues with a tenant's dead task, which Redrive puts back before the later ones.
func (s *sender) replay(ctx context.Context, tenant string) error {
	if _, err := s.queue.Redrive(ctx, workqueue.Filter{OrderKey: tenant}); err != nil {
		return err
	}
	return s.queue.ResumeKey(ctx, tenant)
}

// post makes one request. retryAfter is how long the server has asked it to wait, up to an hour.
func (s *sender) post(ctx context.Context, id workqueue.TaskID, d delivery) (retryAfter time.Duration, _ error) {
	body, err := json.Marshal(d.Event)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.URL, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", string(id)) // a task can run twice, so receivers need a way to notice

	resp, err := s.client.Do(req)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }() // the status is all that counts
	if resp.StatusCode/100 == 2 {
		return 0, nil
	}

	if seconds, err := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 64); err == nil {
		retryAfter = time.Duration(min(seconds, 3600)) * time.Second
	}
	return retryAfter, fmt.Errorf("the server answered %d", resp.StatusCode)
}
