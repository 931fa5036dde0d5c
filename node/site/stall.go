package site

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

// logStalls warns once a minute while calls or watches have waited for silentAfter. Without it, one
// whose context has no deadline would never show the cause.
func (c *client) logStalls() {
	var warned throttle.Log
	for fine := time.Now(); wait.Sleep(c.ctx, time.Second); {
		switch why := c.stall(); {
		case why == nil:
			fine = time.Now()
		case time.Since(fine) >= silentAfter && warned.Allow("", time.Minute):
			c.dir.host.Logger.Warn("calls, watches or mirrors are waiting for a site", "site", c.site, "error", why)
		}
	}
}

// stall returns why the calls and watches cannot be served, or nil if they can or there are none.
func (c *client) stall() error {
	c.mu.Lock()
	waiting, linked, why := len(c.calls) > 0 || c.watches.Load() > 0, c.link != nil, c.why
	c.mu.Unlock()
	switch {
	case !waiting:
		return nil
	case !linked:
		return fmt.Errorf("site %s is unreachable (%w)", c.site, why)
	case c.dir.paths.rankOf(c.site) == leaderless:
		return fmt.Errorf("site %s has no leader", c.site)
	}
	return nil
}

// neverReached returns why the site has not answered since the first call, or nil. It is also nil
// if the client has ended.
func (c *client) neverReached() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == 0 || c.Genesis() != 0 || c.ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("site %s is unreachable (%w)", c.site, c.why)
}
