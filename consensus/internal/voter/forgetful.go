package voter

import (
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
)

// withForgetful adds a [command.Forgetful] to the answer that gives a caller a session, if this is a lone node in memory.
func (v *Voter) withForgetful(p *protocol.Proposal, result *command.Result) *command.Result {
	ttl := v.cfg.ForgetfulTTL
	if ttl == 0 || result.Code != command.OK || (p.Op != command.OpOpenSession && p.Op != command.OpResume) {
		return result
	}

	// The earlier process had stopped before this one started. A tenth is added for clocks that run at other rates.
	terms := command.Forgetful{Wait: max(ttl+ttl/10-time.Since(v.cfg.Started), 0)}
	if v.SoleVoter() && !v.opensOwnSession(p) { // other voters keep the state, and the node's own sessions end with it
		terms.MaxTTL = ttl
	}
	return terms.AddTo(*result)
}

// opensOwnSession reports whether an OpenSession or Resume is of this process. The sink does not tell,
// because a gateway proposes the commands of other sites as its own.
func (v *Voter) opensOwnSession(p *protocol.Proposal) bool {
	var c command.Cmd
	if c.Decode(p.Cmd) != nil {
		return false
	}
	if p.Op == command.OpResume {
		var m command.Resume
		return command.Decode(c.Body, &m) == nil && m.Node == v.cfg.Name && m.Boot == v.cfg.Boot
	}
	var m command.OpenSession
	return command.Decode(c.Body, &m) == nil && m.Node == v.cfg.Name && m.Boot == v.cfg.Boot
}
