package engine

import (
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
)

const (
	// stallTimeouts is for how many timeouts a request may wait for a block: 5 s by default.
	stallTimeouts = 25
	// farBehind is a number of blocks. A smaller lag is normal under load.
	farBehind = 10
)

// monitor warns of stalls and of differing builds, and consents to an upgrade, until the replica
// stops. It never takes CometBFT's lock, which a stalled replica may hold.
func (e *Engine) monitor() {
	tick := time.NewTicker(statusEvery)
	defer tick.Stop()

	mixed, stalled := time.Now(), false // mixed is when a replica last lacked this build's rules
	for {
		select {
		case <-e.ctx.Done():
			return
		case <-tick.C:
		}

		s := e.Status()
		switch {
		case s.Stalled && (e.warnings.due("a stall") || !stalled):
			e.log.Warn("the cluster is stalled",
				"cause", s.Problem, "height", s.Height, "round", s.Round,
				"pending", s.Pending, "peers", strings.Join(s.Peers, ","))
		case stalled && !s.Stalled:
			e.log.Info("the cluster decides blocks again", "height", s.Height)
		}
		stalled = s.Stalled
		e.warnOfBuilds(&s)

		if !e.allUpgraded() {
			mixed = time.Now()
		} else if time.Since(mixed) >= e.cfg.FinalizeAfter {
			e.giveConsent()
		}
		if s.Height > 0 {
			e.proposeUpgrade()
		}
	}
}

func (e *Engine) warnOfBuilds(s *Status) {
	if len(s.Diverged) > 0 && e.warnings.due("another state") {
		e.log.Error(
			"replicas have reached a different state at the same checkpoint; compare their builds with 'clatter-bft status'",
			"peers", strings.Join(s.Diverged, ","), "checkpoint", s.Checkpoint)
	}
	for _, p := range e.currentPeers() {
		if theirs := p.newestRules(); theirs != server.NewestRules && e.warnings.due("rules "+p.link.Name) {
			e.log.Warn("a replica runs a build with different rules; upgrade the older one",
				"peer", p.link.Name, "peer_rules", theirs, "build_rules", server.NewestRules, "rules", s.Rules)
		}
	}
}

// assess adds to a status whether the replica can serve requests, and if not, why.
func (e *Engine) assess(s *Status) {
	var waited time.Duration
	s.Pending, s.Round, waited = e.pool.progress()
	s.Stalled = waited > stallTimeouts*e.cfg.Timeout
	s.Rules, s.BuildRules, s.Diverged = e.server.Rules(), server.NewestRules, e.peerNames((*peer).diverged)
	if at := e.lastBlock.Load(); at != nil {
		s.LastBlock = *at
	}
	switch {
	case s.Err != nil:
		s.Problem = "the replica has stopped: " + s.Err.Error()
	case e.ctx.Err() != nil:
		s.Problem = errClosed.Error()
	case len(s.Peers)+1 < s.Charter.Quorum():
		s.Problem = fmt.Sprintf("only %d of %d replicas are connected, and %d must be; check the others and the network",
			len(s.Peers)+1, len(s.Charter.Replicas), s.Charter.Quorum())
	case len(s.Diverged) > s.Charter.Faults():
		s.Problem = "the state differs from that of " + strings.Join(s.Diverged, ", ") + "; compare the builds"
	case e.currentChain() == nil:
		s.Problem = "the replica waits for its state from the others"
	case s.Behind > farBehind:
		s.Problem = fmt.Sprintf("the replica is %d blocks behind", s.Behind)
	case s.Stalled:
		s.Problem = fmt.Sprintf("requests have waited %v for a block; check the replicas' logs, builds, clocks and links", waited.Round(time.Second))
	}
}
