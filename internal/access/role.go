package access

import (
	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/transport"
)

// NoRole is the reason with which a policy refuses everything to a name that no role selects.
const NoRole = "the policy gives this node no role"

// WithoutRole logs, counts and returns a refusal if no request of who can be allowed, so that nobody
// has to read one. It returns nil if c is nil, and for a user's function, which has no roles.
func WithoutRole(c Checker, who transport.Identity) *consensus.DeniedError {
	own, ok := c.(*checker)
	if !ok {
		return nil
	}
	if reason, _ := own.ask(who, permit.Access{Action: permit.Monitor, Kind: permit.Cluster}, "", false); reason != NoRole {
		return nil
	}
	return c.Refuse(who, permit.Write, NoRole)
}
