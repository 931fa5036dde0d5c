package app

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// amend answers a CallAmend.
func (a *App) amend(body []byte) wire.Answer {
	var m wire.Amendment
	switch {
	case m.Decode(body) != nil:
		return refusal(wire.Rejected, "it is malformed")
	case bytes.Equal(m.Charter, a.encoded):
		return wire.Answer{} // a copy of the call that has succeeded
	case a.block.Amended:
		return wire.Answer{Verdict: wire.Again} // the engine changes one replica at a time
	case !a.backed(&m):
		return refusal(wire.Rejected, fmt.Sprintf("too few replicas have approved it as the successor of charter version %d", a.charter.Version))
	}
	var next bft.Charter
	err := next.UnmarshalBinary(m.Charter)
	if err == nil {
		err = a.charter.CheckAmendment(next, m.Approvals...)
	}
	if e, ok := errors.AsType[*bft.AmendmentError](err); ok {
		return refusal(wire.Rejected, e.Reason)
	}
	if err != nil || next.Hash() != sha256.Sum256(m.Charter) {
		return refusal(wire.Rejected, "its charter is not valid")
	}
	tookTurns := a.takesTurns()
	a.install(next, bytes.Clone(m.Charter))
	a.switchTurns(tookTurns)
	a.block.Amended = true
	return wire.Answer{}
}

// backed reports whether an honest replica has approved m. Validating a large charter is slow, and a
// member must not be able to make every block pay for that.
func (a *App) backed(m *wire.Amendment) bool {
	from, to := sha256.Sum256(a.encoded), sha256.Sum256(m.Charter)
	want, signers := append(from[:], to[:]...), map[wire.Key]bool{}
	for _, approval := range m.Approvals {
		s, err := wire.Open(approval)
		if _, isReplica := a.votes[s.Signer]; err == nil && isReplica && s.Kind == wire.KindApproval && bytes.Equal(s.Body, want) && s.Verify(a.charter.Name) {
			signers[s.Signer] = true
		}
	}
	return len(signers) > a.charter.Faults()
}
