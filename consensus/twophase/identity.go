package twophase

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// MaxIdentity is the most bytes in the identity of a participant.
const MaxIdentity = 256

// Identifier is a [Participant] that can say which resource it is connected to. The commit record
// stores the identity under which each branch was prepared, and is deleted only when a participant
// with that identity has finished the branch. Without it, a node that is connected to the wrong
// resource takes an unknown branch for a committed one. [SQL] makes this check by itself.
type Identifier interface {
	// Identity returns 1 to [MaxIdentity] bytes of UTF-8 that differ between resources, and stay
	// the same for as long as prepared branches survive: across restarts and failovers.
	Identity(ctx context.Context) (string, error)
}

var errMismatch = errors.New("it is not the database that prepared the branch; check this node's connection settings")

// sqlEmbedder is *SQL, or a user's type that embeds it.
type sqlEmbedder interface{ self() *SQL }

var _ sqlEmbedder = (*SQL)(nil)

// sqlOf returns the *SQL that p is or embeds.
func sqlOf(p Participant) (*SQL, bool) {
	embeds, ok := p.(sqlEmbedder)
	if !ok {
		return nil, false
	}
	return embeds.self(), true
}

// identify returns the identity under which a participant has prepared a branch, or "" if it has none.
func (c *Coordinator) identify(ctx context.Context, part string, id ID) (identity string, err error) {
	if s, ok := sqlOf(c.parts[part]); ok {
		return s.identify(ctx, id)
	}
	p, ok := c.parts[part].(Identifier)
	if !ok {
		return "", nil
	}
	if identity, err = p.Identity(ctx); err != nil {
		return "", fmt.Errorf("read its identity: %w", err)
	}
	if identity == "" || len(identity) > MaxIdentity || !utf8.ValidString(identity) {
		return "", fmt.Errorf("%w: an identity is 1 to %d bytes of UTF-8, not %s", consensus.ErrInvalid, MaxIdentity, display.Quote(identity))
	}
	return identity, nil
}

// ending is a branch that its participant reports as finished.
type ending struct {
	id       ID
	identity string
	commit   bool // the decision
	found    bool // the participant had the branch just before
}

// verify checks that the participant is the one that prepared the branch. PostgreSQL is also asked how
// the branch ended.
func (c *Coordinator) verify(ctx context.Context, part string, e ending) error {
	s, isSQL := sqlOf(c.parts[part])
	if e.identity == "" || (!isSQL && !e.commit) {
		return nil
	}
	err := c.call(ctx, part, func() error {
		if isSQL {
			return s.verify(ctx, e)
		}
		current, err := c.identify(ctx, part, e.id)
		if err == nil && current != e.identity {
			return fmt.Errorf("%w (it is %s, not %s)", errMismatch, display.Quote(current), display.Quote(e.identity))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("confirm the outcome in %s: %w", display.Quote(part), err)
	}
	return nil
}
