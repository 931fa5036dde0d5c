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

// sqlOf returns the *SQL that p is or embeds.
func sqlOf(p Participant) (*SQL, bool) {
	embeds, ok := p.(interface{ self() *SQL })
	if !ok {
		return nil, false
	}
	return embeds.self(), true
}

// identify returns a participant's identity, or "" if it has none.
func (c *Coordinator) identify(ctx context.Context, part string) (identity string, err error) {
	if s, ok := sqlOf(c.parts[part]); ok {
		at, err := observe(ctx, s.db, "")
		return at.String(), err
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

// verify checks that a participant which reports a branch as finished is the one that prepared it.
func (c *Coordinator) verify(ctx context.Context, part string, id ID, identity string) error {
	if identity == "" {
		return nil
	}
	err := protect(func() error {
		if s, ok := sqlOf(c.parts[part]); ok {
			return s.verify(ctx, id, identity)
		}
		current, err := c.identify(ctx, part)
		if err == nil && current != identity {
			return fmt.Errorf("%w (it is %s, not %s)", errMismatch, display.Quote(current), display.Quote(identity))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("confirm the commit in %s: %w", display.Quote(part), err)
	}
	return nil
}
