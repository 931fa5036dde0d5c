package engine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// Replicas with different first charters have different initial states, and so
// can never agree on a block. They exchange nothing but a hello. A new replica
// signs nothing until a quorum has its charter, so a wrong file can still be corrected.

const (
	warnAfter = 30 * time.Second
	warnEvery = time.Minute
)

// ErrCharterDiffers is documented in package replica.
var ErrCharterDiffers = errors.New("the other replicas began with a different charter")

// hello exchanges the hashes of the first charters. If they differ, it returns
// only when the link ends: closing it could lose this replica's hello.
func (p *peer) hello() error {
	e := p.engine
	p.link.Send(e.buildFrame())
	p.link.Send(mesh.Frame{Kind: kindHello, Body: e.firstCharter[:]})

	for {
		f, err := p.link.Read()
		if err != nil {
			return err
		}

		if f.Kind == kindBuild {
			if err := p.noteBuild(f.Body); err != nil {
				return err
			}
		}
		if f.Kind != kindHello || p.differs.Load() {
			continue // a broadcast can precede the hello
		}

		if len(f.Body) != sha256.Size {
			return errMalformed
		}
		var unknown [sha256.Size]byte
		theirs := [sha256.Size]byte(f.Body)
		if theirs == e.firstCharter || theirs == unknown || e.firstCharter == unknown {
			p.agrees.Store(theirs == e.firstCharter)
			p.admitted.Store(true)
			return nil
		}

		if e.warnings.due(p.link.Name) {
			e.log.Warn("ignoring a replica whose version 1 of the charter differs; compare the hashes that 'clatter-bft check' prints, and any --import files",
				"peer", p.link.Name, "hash", fmt.Sprintf("%x", e.firstCharter), "peer_hash", fmt.Sprintf("%x", theirs))
		}
		p.differs.Store(true)
	}
}

// peerNames returns the sorted names of the linked replicas that satisfy f.
func (e *Engine) peerNames(f func(*peer) bool) (names []string) {
	for _, p := range e.linkedPeers() {
		if f(p) {
			names = append(names, p.link.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkFirstCharter fails if more than f replicas have another first charter, which leaves this one no quorum.
func (e *Engine) checkFirstCharter() error {
	names := e.peerNames(func(p *peer) bool { return p.differs.Load() })
	if len(names) <= e.currentCharter().Faults() {
		return nil
	}
	return fmt.Errorf("%w: version 1 has hash %x here, and another at %s; "+
		"compare the hashes that 'clatter-bft check' prints, "+
		"and start again with the agreed file, and with the same --import file if the others have one",
		ErrCharterDiffers, e.firstCharter, strings.Join(names, ", "))
}

// bootstrap starts consensus from the first charter once a quorum has it. A peer
// counts after its status, which follows its reminder of this key's last vote.
// So a key that has run in another directory is stopped before it signs here.
func (f *follower) bootstrap() (started bool, err error) {
	names, needed := f.peerNames(func(p *peer) bool { return p.greeted.Load() && p.agrees.Load() }), f.dir.First.Quorum()-1
	if len(names) < needed {
		if time.Since(f.began) > warnAfter {
			f.warn("too few replicas have confirmed the charter; "+
				"start them with the same file, or if it has been amended, start this one with the current version",
				"confirmed", strings.Join(names, ","), "needed", needed)
		}
		return false, nil
	}
	f.maySign(1) // while the links are up, so that the first round is not lost
	c, err := openChain(f.ctx, f.Engine)
	if err != nil {
		return false, err
	}
	f.proposeUpgrade() // for the first block
	if err := f.run(c); err != nil {
		return false, err
	}
	f.server.Serve(f.cfg.Listener, f.Engine)
	return true, nil
}

// warnIfAllWait reports a cluster in which nobody has a checkpoint to give.
func (f *follower) warnIfAllWait() {
	charter := f.currentCharter()
	waiting := f.peerNames(func(p *peer) bool { return p.greeted.Load() && p.base.Load() == 0 })
	if len(waiting) >= charter.Quorum()-1 && len(waiting) == len(f.currentPeers()) {
		f.warn("all connected replicas are waiting for a checkpoint too; "+
			"a new cluster must begin with version 1 of the charter, so correct its version line and restart",
			"charter_version", charter.Version, "peers", strings.Join(waiting, ","))
	}
}

func (f *follower) warn(msg string, args ...any) {
	if f.warnings.due("") {
		f.log.Warn(msg, args...)
	}
}

// throttle limits a warning to one a minute for each peer. The empty name is the replica itself.
type throttle struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func (t *throttle) due(subject string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.last[subject]) < warnEvery {
		return false
	}
	if t.last == nil {
		t.last = map[string]time.Time{}
	}
	t.last[subject] = time.Now()
	return true
}
