package engine

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// DefaultFinalizeAfter is the default of Config.FinalizeAfter.
const DefaultFinalizeAfter = 10 * time.Minute

// ErrNewerRules is documented in package replica.
var ErrNewerRules = server.ErrNewerRules

// build is what a peer claims in a frame of kindBuild. The first one precedes the hello, where a
// build with only the first rules skips unknown frames. Later fields may be appended.
type build struct {
	newest     uint64            // the highest rules that it can follow
	checkpoint int64             // the height of its last checkpoint
	state      [sha256.Size]byte // the hash of that checkpoint's header
	consent    []byte            // to newest, or empty
}

func (e *Engine) buildFrame() mesh.Frame {
	b := build{newest: server.NewestRules}
	if all := e.dir.Checkpoints(); len(all) > 0 {
		b.checkpoint, b.state = all[len(all)-1].Height, sha256.Sum256(all[len(all)-1].Header)
	}
	if consent := e.consent.Load(); consent != nil {
		b.consent = *consent
	}
	return mesh.Frame{Kind: kindBuild, Body: appendField(append(numbers(int64(b.newest), b.checkpoint), b.state[:]...), b.consent)}
}

func (p *peer) noteBuild(body []byte) error {
	const fixed = 2*8 + sha256.Size
	consent, _, ok := cutField(body[min(fixed, len(body)):])
	if !ok || len(consent) > smallTx {
		return errMalformed
	}
	p.build.Store(&build{newest: uint64(number(body, 0)), checkpoint: number(body, 1), state: [sha256.Size]byte(body[16:]), consent: consent})
	return nil
}

// extended reports whether the peer skips frames that it does not know. Otherwise they end the link.
func (p *peer) extended() bool { return p.build.Load() != nil }

func (p *peer) newestRules() uint64 {
	if b := p.build.Load(); b != nil {
		return b.newest
	}
	return server.FirstRules
}

// checkRules refuses a build that would not recognize the block that has raised the rules, and so
// would go on to a wrong state. Later builds stop at such a block by themselves.
func (p *peer) checkRules() error {
	if p.extended() {
		return nil
	}
	e := p.engine
	rules := e.server.Rules()
	if rules == server.FirstRules {
		return nil
	}
	if e.warnings.due("refused " + p.link.Name) {
		e.log.Warn("refusing a replica whose build lacks the cluster's rules; upgrade it", "peer", p.link.Name, "rules", rules, "peer_rules", p.newestRules())
	}
	return fmt.Errorf("its build lacks rules %d", rules)
}

// diverged reports whether the peer claims another state at the height of one of this replica's checkpoints.
func (p *peer) diverged() bool {
	b := p.build.Load()
	for _, cp := range p.engine.dir.Checkpoints() {
		if b != nil && cp.Height == b.checkpoint {
			return sha256.Sum256(cp.Header) != b.state
		}
	}
	return false
}

// allUpgraded reports whether every other replica is connected and has this build's rules.
func (e *Engine) allUpgraded() bool {
	names := e.peerNames(func(p *peer) bool { return p.greeted.Load() && p.newestRules() >= server.NewestRules })
	return !slices.ContainsFunc(e.currentCharter().Replicas, func(r bft.Replica) bool { return !r.Key.Equal(e.key) && !slices.Contains(names, r.Name) })
}

// giveConsent agrees to this build's rules, unless the operator holds them back.
func (e *Engine) giveConsent() {
	if e.cfg.FinalizeAfter > 0 && e.consent.Load() == nil {
		e.consent.Store(new(e.server.Consent(server.NewestRules)))
	}
}

// proposeUpgrade has the rules raised if a quorum has consented.
func (e *Engine) proposeUpgrade() {
	own := e.consent.Load()
	if own == nil || e.server.Rules() >= server.NewestRules {
		return
	}
	consents := [][]byte{*own}
	for _, p := range e.currentPeers() {
		if b := p.build.Load(); b != nil {
			consents = append(consents, b.consent)
		}
	}
	slices.SortFunc(consents, slices.Compare) // so that the pool recognizes a repetition
	if tx := e.server.Upgrade(server.NewestRules, consents); tx != nil {
		_ = e.pool.add(tx, false) // it is repeated
	}
}
