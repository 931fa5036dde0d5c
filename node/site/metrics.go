package site

import (
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// metrics reports the gateway's counters and its view of the other sites.
func (g *gateway) metrics(add series.Add) {
	now := time.Now()
	for name, s := range g.paths.summary(now) {
		if name == g.cfg.Site {
			continue
		}
		add(series.SiteReachable, oneIf(s.rank(now) != unusable), name)
		if s.rtt > 0 {
			add(series.SiteRoundTrip, s.rtt.Seconds(), name)
		}
	}
	stats, _ := GatewayStats(g.node) // zero if it has just stopped
	add(series.SiteStreams, float64(stats.InboundStreams), "in")
	add(series.SiteStreams, float64(stats.OutboundStreams), "out")
	add(series.SiteRequests, float64(stats.Forwarded), "forwarded")
	add(series.SiteRequests, float64(stats.Executed), "executed")
	add(series.SiteRequests, float64(stats.Refused), "refused")
	add(series.SiteRequests, float64(stats.Overloaded), "overloaded")
	add(series.SiteRequests, float64(stats.Malformed), "malformed")
}

// metrics reports the stored status of a mirror that this node works on, or that has just refused its source here.
func (m *mirror) metrics(add series.Add) {
	c := m.cursor.Load()
	add(series.SiteMirrorSynced, oneIf(c.Synced), c.Site, c.To)
	add(series.SiteMirrorRefused, oneIf(c.Refused), c.Site, c.To)
	if !c.Heard.IsZero() {
		add(series.SiteMirrorAge, max(0, time.Since(c.Heard).Seconds()), c.Site, c.To)
	}
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
