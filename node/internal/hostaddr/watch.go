package hostaddr

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

const (
	// chooseEvery limits the lookups of the seeds while the addresses stay the same. Routes and name
	// servers may become available later than an address.
	chooseEvery = 10 * time.Second
	// aliasWait is how long a working interface must lack the advertised address before an address
	// that it had at the same time counts as the replacement.
	aliasWait = 2 * time.Minute
	// forgetAfter is how long an address that has disappeared is remembered.
	forgetAfter = 24 * time.Hour
)

// Watch decides whether the advertised address has been replaced. That is so only if a restart would
// select an address that has appeared since the start, and that address evidently leads to the cluster.
// A missing address proves nothing, because many systems remove it while its link is down.
//
// The new address must have the same IP version, and be on the same interface or in the same subnet.
//
// A Watch is not safe for concurrent use.
type Watch struct {
	list   func() ([]assigned, error)
	choose func(context.Context) (Choice, error) // nil if the address is configured

	advertised assigned
	basis      basis
	initial    []assigned
	later      map[netip.Addr]*history
	connected  bool // the node has seen a peer at another address

	rejected   []assigned // the candidates of the last choice that found no replacement
	rejectedAt time.Time
}

// history describes an address that has appeared since the start.
type history struct {
	early    bool // it appeared before the node had seen a peer
	overlaps int  // checks that found it together with the advertised address
	seen     time.Time
	alone    time.Time // since when it has had a carrier while the advertised address is missing, or zero
}

// NewWatch returns a Watch for the advertised address, or nil if that is a loopback address or is
// forwarded to this machine.
func NewWatch(c Choice) *Watch {
	if c.again == nil {
		c.own, _ = listAssigned() // without the list, nothing is watched
	}
	i := indexOf(c.own, c.Addr)
	if i < 0 || c.Addr.IsLoopback() {
		return nil
	}
	return &Watch{list: listAssigned, choose: c.again, advertised: c.own[i], basis: c.basis, initial: c.own, later: map[netip.Addr]*history{}}
}

// ReplacedError says that the node needs a restart to advertise another address.
type ReplacedError struct {
	old, next netip.Addr
	missing   bool
}

func (e *ReplacedError) Error() string {
	if !e.missing {
		return fmt.Sprintf("the advertised address %v was chosen before this machine had %v, which leads to the other nodes: restart the node", e.old, e.next)
	}
	return fmt.Sprintf("the advertised address %v is no longer an address of this machine, which now has [%v]: "+
		"restart the node, after updating Listen and Advertise if they name the old address", e.old, e.next)
}

// Check returns a *ReplacedError if the address has been replaced, and another error while it is only
// missing. hasPeer reports whether the node sees a live peer at another IP address.
func (w *Watch) Check(ctx context.Context, hasPeer func() bool) error {
	connected := w.connected || hasPeer() // before the listing, because a new address may bring the first peer
	own, err := w.list()
	if err != nil {
		return nil // the next check tries again
	}
	ip := w.advertised.Addr()
	i := indexOf(own, ip)
	missing := i < 0
	if !missing {
		w.advertised = own[i] // it may have moved, for example to a bridge
	}
	candidates := w.record(own, missing)
	w.connected = connected
	if next := w.replacement(ctx, candidates, missing); next.IsValid() {
		return &ReplacedError{old: ip, next: next, missing: missing}
	}
	if missing {
		return fmt.Errorf("the advertised address %v is missing from interface %s: check the network; "+
			"the node continues when the address returns, and needs a restart only if it will not", ip, w.advertised.link)
	}
	return nil
}

// record updates the history, and returns the addresses that could be a replacement.
func (w *Watch) record(own []assigned, missing bool) (candidates []assigned) {
	now := time.Now()
	for _, a := range own {
		if !a.Addr().IsGlobalUnicast() || indexOf(w.initial, a.Addr()) >= 0 {
			continue
		}

		h := w.later[a.Addr()]
		if h == nil {
			h = &history{early: !w.connected}
			w.later[a.Addr()] = h
		}
		h.seen = now
		if !missing {
			h.overlaps++
		}
		if !missing || !a.carrier {
			h.alone = time.Time{}
		} else if h.alone.IsZero() {
			h.alone = now
		}

		if missing || (h.early && w.basis < listedBySeeds) {
			candidates = append(candidates, a)
		}
	}

	for _, h := range w.later {
		if !h.seen.Equal(now) {
			h.alone = time.Time{}
		}
	}
	maps.DeleteFunc(w.later, func(_ netip.Addr, h *history) bool { return now.Sub(h.seen) > forgetAfter })
	return candidates
}

// replacement returns the candidate that has replaced the advertised address, or the zero address.
func (w *Watch) replacement(ctx context.Context, candidates []assigned, missing bool) netip.Addr {
	if w.choose == nil {
		if i := slices.IndexFunc(candidates, func(a assigned) bool { return missing && w.succeeds(a, guessed) }); i >= 0 {
			return candidates[i].Addr()
		}
		return netip.Addr{}
	}
	if len(candidates) == 0 || (slices.Equal(candidates, w.rejected) && time.Since(w.rejectedAt) < chooseEvery) {
		return netip.Addr{}
	}
	c, _ := w.choose(ctx) // after an error it has no address, and a restart would fail too
	if c.Addr == w.advertised.Addr() {
		w.basis = max(w.basis, c.basis)
	}
	if i := indexOf(candidates, c.Addr); i >= 0 {
		// Until their own network is up, the seeds appear to be behind the default route.
		better := c.basis > w.basis || (!missing && c.basis == routeToSeeds && w.basis == routeToSeeds)
		usable := c.basis >= routeToSeeds || w.basis < routeToSeeds
		if (better && w.later[c.Addr].early) || (missing && usable && w.succeeds(candidates[i], c.basis)) {
			return c.Addr
		}
	}
	w.rejected, w.rejectedAt = candidates, time.Now()
	return netip.Addr{}
}

// succeeds reports whether a takes the place of the missing advertised address. A route to the seeds
// does not show that, because the default route of a VPN or a modem also provides one.
func (w *Watch) succeeds(a assigned, b basis) bool {
	old, h := w.advertised, w.later[a.Addr()]
	sameNetwork := a.link == old.link || old.Contains(a.Addr()) || b >= subnetOfSeeds
	alias := h.overlaps > 1 && (h.alone.IsZero() || time.Since(h.alone) < aliasWait)
	return a.Addr().Is4() == old.Addr().Is4() && sameNetwork && !alias
}

func indexOf(all []assigned, ip netip.Addr) int {
	return slices.IndexFunc(all, func(a assigned) bool { return a.Addr() == ip })
}
