package config

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/permit"
	"github.com/clatter-go/clatter/transport"
)

// RequireVote is an allow function of Transport.CallIf. It passes only a peer that may vote.
func (c *Config) RequireVote(ctx context.Context, p transport.Peer) error {
	if who, _ := transport.IdentityOf(ctx); c.Access != nil && !c.Access.Allows(who, permit.Vote) {
		return errors.New(p.Name + " has no permission to vote")
	}
	return nil
}
