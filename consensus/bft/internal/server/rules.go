package server

import (
	"bytes"
	"errors"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// The rules that this build can follow.
const (
	FirstRules  = app.FirstRules
	NewestRules = app.NewestRules
)

// ErrNewerRules is the error of a block that raises the rules above NewestRules.
var ErrNewerRules = errors.New("the cluster follows newer rules than this build has")

// Rules returns the rules in force.
func (s *Server) Rules() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.app.Rules()
}

// Consent signs that the cluster may change to some rules. It cannot be withdrawn.
func (s *Server) Consent(rules uint64) []byte {
	return wire.Sign(wire.KindConsent, s.cluster, s.key, wire.Number(rules))
}

// Upgrade returns the transaction that raises the rules, or nil unless the valid consents are a quorum's.
func (s *Server) Upgrade(rules uint64, consents [][]byte) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	m, counted := wire.Upgrade{Rules: rules}, map[wire.Key]bool{}
	for _, raw := range consents {
		c, err := wire.Open(raw)
		if err == nil && c.Kind == wire.KindConsent && bytes.Equal(c.Body, wire.Number(rules)) &&
			s.app.IsReplica(c.Signer) && !counted[c.Signer] && s.verify(&c) {
			counted[c.Signer], m.Consents = true, append(m.Consents, c.Signature)
		}
	}
	if charter, _ := s.app.Charter(); len(m.Consents) < charter.Quorum() {
		return nil
	}
	return wire.Sign(wire.KindUpgrade, s.cluster, s.key, m.Encode())
}
