package config

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/transport"
)

// RequireVote returns an allow function for Transport.CallIf. It passes only a peer that may vote.
func RequireVote(c *Config) func(context.Context, transport.Peer) error {
	return func(ctx context.Context, p transport.Peer) error {
		if who, _ := transport.IdentityOf(ctx); c.Access != nil && !c.Access.Allows(who, permit.Vote) {
			return errors.New(p.Name + " has no permission to vote")
		}
		return nil
	}
}
