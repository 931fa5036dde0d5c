package site

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/wire"
)

// The probes. Their answers are msgpack, so that fields can be added.
const (
	methodPing   = "site/ping"   // between gateways; answered with a pong
	methodReport = "site/report" // from a node to a gateway of its own site; answered with a report
)

type pong struct {
	Genesis uint64   `msgpack:"g"`
	Serving bool     `msgpack:"s"`
	Live    []uint32 `msgpack:"l,omitempty"` // see liveSet
}

// report is a gateway's view of the federation.
type report struct {
	Site  string       `msgpack:"o"` // its own
	Sites []siteReport `msgpack:"s"`
}

type siteReport struct {
	Name     string        `msgpack:"n"`
	Silence  time.Duration `msgpack:"a"` // since it was last heard
	Genesis  uint64        `msgpack:"g"` // 0 if it was never heard
	RTT      time.Duration `msgpack:"r"`
	Serving  bool          `msgpack:"s"`
	Conflict bool          `msgpack:"c"`
	Gateways []string      `msgpack:"w"`
	Live     []uint32      `msgpack:"l,omitempty"`
}

func (r *siteReport) sighting(now time.Time) sighting {
	s := sighting{genesis: r.Genesis, rtt: r.RTT, serving: r.Serving, conflict: r.Conflict, gateways: r.Gateways, live: r.Live}
	if r.Genesis != 0 {
		s.heard = now.Add(-r.Silence)
	}
	return s
}

func parseReport(b []byte) (r report, err error) {
	if err := wire.Unmarshal(b, &r); err != nil {
		return r, err
	}
	if !isLabel(r.Site) || len(r.Sites) > MaxSites {
		return r, fmt.Errorf("%w: a report with an invalid site name or more than %d sites", wire.ErrMalformed, MaxSites)
	}
	for _, s := range r.Sites {
		if !isLabel(s.Name) || s.Silence < 0 || s.RTT < 0 || s.RTT > time.Hour || len(s.Gateways) > MaxGateways {
			return r, fmt.Errorf("%w: a report of an invalid site", wire.ErrMalformed)
		}
	}
	return r, nil
}
