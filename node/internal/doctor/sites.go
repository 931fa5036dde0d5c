package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/site"
)

func (d *Doctor) readSites(ctx context.Context, e *examination) error {
	sites := site.Open(d.node)
	defer func() { _ = sites.Close() }() // it has no sessions
	var mirrorsErr, listErr error
	e.mirrors, mirrorsErr = sites.Mirrors(ctx)
	e.sites, listErr = sites.List(ctx)
	return cmp.Or(mirrorsErr, listErr)
}

// unreachableSiteAdvice names a delay only if it is long enough to silence a gateway for seconds.
func (e *examination) unreachableSiteAdvice() string {
	for _, s := range e.sites {
		if late := slices.DeleteFunc(slices.Clone(s.Gateways), func(name string) bool { return e.Delays[name] < time.Second }); s.Local && len(late) > 0 {
			return e.delayAdvice(late)
		}
	}
	return "Check that its gateways are running, that their UDP ports are open to the gateways here, and that both sides have the same site secret."
}

func (e *examination) checkSites() {
	for _, s := range e.sites {
		switch {
		case s.Conflict:
			e.report(Error, "site_conflict", "'clatter sites' lists the gateways. Give one of the clusters another site name, or stop its gateways.",
				"Two clusters claim the site name %s, so calls to it fail.", display.Quote(s.Name))
		case !s.Reachable && !s.Local:
			e.report(Warning, "site_unreachable", e.unreachableSiteAdvice(),
				"Site %s is unreachable.", display.Quote(s.Name))
		}
	}

	for _, m := range e.mirrors {
		const action = "Check with 'clatter sites' that the site is reachable, " +
			"that it has a quorum and exports the prefix, and that a node here runs the mirror."
		switch {
		case m.Refused:
			e.report(Error, "mirror_refused", "Restore a current backup in that site, or save the copy. To replace the copy with the site's present keys, run "+
				Command("kv put", m.FollowKey(), "yes")+".",
				"The mirror %s keeps its copy and is not updated, "+
					"because site %s was bootstrapped again or rolled back, and may lack its data.",
				display.Quote(m.To), display.Quote(m.Site))
		case m.Stale() && !m.Heard.IsZero():
			e.report(Warning, "mirror_stale", action,
				"The mirror %s last heard from site %s %s ago.",
				display.Quote(m.To), display.Quote(m.Site), display.Duration(e.now.Sub(m.Heard)))
		case !m.Synced:
			e.report(Note, "mirror_incomplete", "Wait for the copy. "+action,
				"The mirror %s of site %s is not complete.", display.Quote(m.To), display.Quote(m.Site))
		}
	}
}
