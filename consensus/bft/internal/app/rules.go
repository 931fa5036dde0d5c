package app

import (
	"crypto/sha256"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// The rules number what Apply does and the layout of checkpoints. They follow the state, never the
// build: a change goes behind "a.rules >= N", and released rules stay for good. Every cluster
// begins with FirstRules, so that all builds agree on its initial state.
const (
	FirstRules = 1
	// SecondRules let one block advance time by several steps, and make members take turns.
	SecondRules = 2
	// ThirdRules say in the answer to a read whether the key has a lifetime.
	ThirdRules = 3

	// NewestRules are the highest that this build can follow.
	NewestRules = ThirdRules
)

// Rules returns the rules in force.
func (a *App) Rules() uint64 { return a.rules }

// admitUpgrade checks everything but the signatures.
func (a *App) admitUpgrade(tx *Tx) error {
	if tx.Upgrade.Rules <= a.rules {
		return ErrReplayed
	}
	signers := map[wire.Key]bool{}
	for _, c := range tx.Upgrade.Consents {
		if a.IsReplica(c.Signer) {
			signers[c.Signer] = true
		}
	}
	if !a.IsReplica(tx.Signer) || len(signers) < a.charter.Quorum() {
		return ErrStranger
	}
	return nil
}

// Authentic reports whether verify accepts the signature of tx and those of its consents.
func (tx *Tx) Authentic(verify func(*wire.Signed) bool) bool {
	for _, c := range tx.Upgrade.Consents {
		body := wire.Number(tx.Upgrade.Rules)
		if !verify(&wire.Signed{Kind: wire.KindConsent, Signature: c, Body: body, Digest: sha256.Sum256(body)}) {
			return false
		}
	}
	return verify(&tx.Signed)
}

// raise puts newer rules in force, at the end of a block.
func (a *App) raise(rules uint64) {
	tookTurns := a.takesTurns()
	a.rules = rules
	a.switchTurns(tookTurns)
}
