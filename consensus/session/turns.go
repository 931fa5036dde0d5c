package session

import (
	"context"

	"github.com/clatter-go/clatter/consensus/internal/turn"
	"github.com/clatter-go/clatter/internal/command"
)

// Turns returns the node's queues for contended keys. It is for package kv.
func (k *Keeper) Turns() *turn.Queues { return k.turns }

// claimer sends claims for turns in the keeper's default session.
type claimer struct{ *Keeper }

func (c claimer) Claim(ctx context.Context, claim *command.Turn) error {
	s, err := c.Default(ctx)
	if err != nil {
		return err
	}
	res, err := s.Do(ctx, command.OpTurn, claim)
	if err == nil && res.Code != command.OK {
		return Refused("claim a turn", res)
	}
	return err
}
