package client

import "time"

// patience is longer than any change of leader takes at any pace, and short enough that whoever
// looks into the log finds the reason before looking elsewhere.
const patience = 10 * time.Second

// absence is the time in which no leader takes this node's calls. Callers may wait without an end
// for one, and then nobody else would say why. It is of the client's run goroutine alone.
type absence struct {
	since time.Time
	told  bool
}

// begin dates an absence back to when a link stopped taking calls.
func (a *absence) begin(since time.Time) {
	if a.since.IsZero() {
		a.since = since
	}
}

// note is called after each try to reach a leader that came to nothing.
func (a *absence) note(c *Client) {
	switch {
	case a.since.IsZero():
		a.since = time.Now()
	case !a.told && time.Since(a.since) >= patience:
		a.told = true
		c.cfg.Logger.Warn("consensus: no quorum, calls wait for one", "for", time.Since(a.since).Round(time.Second), "why", c.host.Why(),
			"see", "clatter's docs/runbooks/README.md#troubleshooting or, on Kubernetes, docs/runbooks/kubernetes.md#when-no-pod-is-ready")
	}
}

// end is called when a leader takes calls.
func (a *absence) end(c *Client) {
	if a.told {
		c.cfg.Logger.Info("consensus: calls go on", "after", time.Since(a.since).Round(time.Second))
	}
	*a = absence{}
}
