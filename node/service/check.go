package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
)

// Check decides whether an instance is healthy. It runs on the node that registered the instance.
type Check struct {
	// Probe returns nil if the instance can serve. The text of an error becomes the instance's
	// Reason, which every member can read. A probe that panics or overruns Timeout has failed,
	// and no second one starts until it has returned.
	Probe func(context.Context) error
	// Every is the time between probes, and Timeout the limit for one. The defaults are 2 s and 1 s.
	// The default Timeout grows with the scheduling delay, so that a busy node does not count as failed.
	Every, Timeout time.Duration
	// Fall failures in a row make the instance unhealthy, and Rise successes in a row make it
	// healthy again. The defaults are 2 and 1.
	Fall, Rise int

	invalid error       // of the constructor's argument
	wake    wait.Signal // starts the next probe early
}

// minInterval catches a number without a unit, such as Every: 5.
const minInterval = time.Millisecond

func (c *Check) normalize() error {
	c.Every, c.Timeout = cmp.Or(c.Every, 2*time.Second), cmp.Or(c.Timeout, time.Second)
	c.Fall, c.Rise = cmp.Or(c.Fall, 2), cmp.Or(c.Rise, 1)
	switch {
	case c.invalid != nil:
		return c.invalid
	case c.Probe == nil:
		return invalid("Probe is nil")
	case c.Every < minInterval || c.Timeout < minInterval:
		return invalid("Every is %v and Timeout is %v: each must be at least %v", c.Every, c.Timeout, minInterval)
	case c.Fall < 0 || c.Rise < 0:
		return invalid("Fall is %d and Rise is %d: neither may be negative", c.Fall, c.Rise)
	}
	return nil
}

// TCP returns a check that passes if addr accepts a connection. A wildcard host means loopback.
func TCP(addr string) Check {
	addr, err := normalAddr("the address of the TCP check", addr, "localhost")
	return Check{invalid: err, Probe: func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	}}
}

// HTTP returns a check that passes if a GET of rawURL answers with a 2xx status. It follows no
// redirect and uses no proxy. Each probe opens a new connection, as a new caller would.
func HTTP(rawURL string) Check {
	u, err := url.Parse(strings.TrimSpace(rawURL))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return Check{invalid: invalid("the URL of an HTTP check must have the form http://host:port/path")}
	}
	shown := "GET " + u.Scheme + "://" + u.Host + u.EscapedPath() // the rest may hold credentials
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return Check{Probe: func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
		var resp *http.Response
		if err == nil {
			resp, err = client.Do(req)
		}
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		if err != nil {
			return fmt.Errorf("%s: %w", shown, err)
		}
		_ = resp.Body.Close() // only the status counts
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("%s: status %d", shown, resp.StatusCode)
		}
		return nil
	}}
}

// TTL returns a check that the program feeds itself. It passes for d after each beat(nil), and
// fails before the first beat and after beat(err).
func TTL(d time.Duration) (c Check, beat func(error)) {
	var (
		mu     sync.Mutex
		last   time.Time
		result = errors.New("no heartbeat yet")
	)
	wake := wait.NewSignal()
	c = Check{Every: min(max(d/4, minInterval), time.Second), Fall: 1, wake: wake, Probe: func(context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if result == nil && time.Since(last) > d {
			return fmt.Errorf("no heartbeat for %v", d)
		}
		return result
	}}
	if d < minInterval {
		c.invalid = invalid("a TTL check of %v: use at least %v", d, minInterval)
	}
	return c, func(err error) {
		mu.Lock()
		last, result = time.Now(), err
		mu.Unlock()
		wake.Notify()
	}
}

// prober runs the probes of one check, one at a time.
type prober struct {
	Check
	running chan string // receives the result of a probe that has not been collected

	defaultTimeout bool       // the program has not set Timeout
	node           lag.Source // nil: no scheduling delay is known
}

// probe returns why the check fails, or "".
func (p *prober) probe(life context.Context) string {
	limit := p.Timeout
	if p.defaultTimeout {
		limit = p.delay().Stretch(limit)
	}
	began := time.Now()
	reason := p.probeWithin(life, limit)
	if late := p.delay(); reason != "" && time.Since(began) >= limit && late.Noticeable() {
		return shortReason(late.String() + ": " + reason)
	}
	return reason
}

// delay returns this node's own scheduling delay, since a probe waits for no voter.
func (p *prober) delay() (late lag.Late) {
	if p.node != nil {
		late.Delay, _ = p.node.SchedulingDelay()
	}
	return late
}

func (p *prober) probeWithin(life context.Context, limit time.Duration) string {
	// A probe that ignores its context is not started again, or its goroutines would pile up.
	if p.running != nil {
		select {
		case <-p.running: // too late to count
		default:
			return fmt.Sprintf("the probe has not returned after its timeout of %v", p.Timeout)
		}
	}

	ctx, cancel := context.WithTimeout(life, limit)
	defer cancel()
	timeout := time.NewTimer(limit) // also after life has ended, so that Close waits for the probe
	defer timeout.Stop()

	result := make(chan string, 1)
	p.running = result
	go func() {
		// This reason remains only if the probe calls runtime.Goexit.
		reason := "the probe ended its goroutine"
		defer func() {
			if v := recover(); v != nil {
				reason = fmt.Sprintf("the probe panicked: %v", v)
			}
			result <- shortReason(reason)
		}()

		if err := p.Probe(ctx); err != nil {
			// An empty reason would count as success.
			reason = cmp.Or(err.Error(), "the probe failed")
		} else {
			reason = ""
		}
	}()

	select {
	case reason := <-result:
		p.running = nil
		return reason
	case <-timeout.C:
		return fmt.Sprintf("the probe timed out after %v", limit)
	}
}

// run probes until ctx ends. verdict is the result of the first probe. It reports every failure
// while the check is failing, and the end of that with "".
func (p *prober) run(ctx context.Context, verdict string, report func(reason string)) {
	tick := time.NewTicker(p.Every)
	defer tick.Stop()
	contrary := 0 // results in a row that differ from the verdict
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-p.wake:
		}
		reason := p.probe(ctx)
		if ctx.Err() != nil {
			return
		}
		if (reason == "") != (verdict == "") {
			contrary++
			if (reason == "" && contrary < p.Rise) || (reason != "" && contrary < p.Fall) {
				continue
			}
		}
		contrary = 0
		if verdict != "" || reason != "" {
			verdict = reason
			report(verdict)
		}
	}
}
