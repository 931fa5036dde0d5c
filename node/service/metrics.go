package service

import (
	"sync"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// maxCounted is how many services have counters of their own. Further ones count as otherServices,
// which is not a valid name.
const (
	maxCounted    = 100
	otherServices = "_other"
)

// counters counts events by service.
type counters struct {
	mu       sync.Mutex
	services map[string]*counts
}

type counts struct{ healthChanges, unavailable, failovers uint64 }

// update changes the counts of a service. A nil change only starts them at zero, so that a
// monitoring system sees their first increase.
func (c *counters) update(name string, change func(*counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.services[name] == nil && len(c.services) >= maxCounted {
		name = otherServices
	}
	if c.services[name] == nil {
		c.services[name] = &counts{}
	}
	if change != nil {
		change(c.services[name])
	}
}

// metrics reports what the catalogue knows without asking the cluster.
func (c *Catalog) metrics(add series.Add) {
	c.counters.mu.Lock()
	for name, n := range c.counters.services {
		add(series.ServiceHealthChanges, float64(n.healthChanges), name)
		add(series.ServiceUnavailable, float64(n.unavailable), name)
		add(series.ServiceFailovers, float64(n.failovers), name)
	}
	c.counters.mu.Unlock()

	for name, n := range c.registrar.states() {
		add(series.ServiceRegistered, float64(n.healthy), name, "healthy")
		add(series.ServiceRegistered, float64(n.unhealthy), name, "unhealthy")
		add(series.ServiceRegistered, float64(n.draining), name, "draining")
	}

	c.mu.RLock()
	defer c.mu.RUnlock()
	for name, t := range c.tables {
		if s := t.current.Load(); s != nil && name != allServices {
			healthy := len(s.healthy.site.candidates)
			add(series.ServiceInstances, float64(healthy), name, "healthy")
			add(series.ServiceInstances, float64(len(s.all)-healthy), name, "unhealthy")
		}
	}
}

type states struct{ healthy, unhealthy, draining int }

// states counts the open registrations by service.
func (g *registrar) states() map[string]states {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]states{}
	for _, r := range g.all {
		n := all[r.record.Name]
		switch {
		case r.closed:
			continue
		case r.drain != "":
			n.draining++
		case r.record.Healthy:
			n.healthy++
		default:
			n.unhealthy++
		}
		all[r.record.Name] = n
	}
	return all
}
