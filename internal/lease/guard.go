package lease

import (
	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// Guard is the content of a [consensus.Guard].
type Guard struct {
	command.Guard

	// Session has the hold, and is nil in the zero Guard. The numbers alone can be the same in another cluster.
	Session *Session
}

// Public returns g as users get it.
func (g Guard) Public() (public consensus.Guard) {
	content := hidden.Of(&public)
	content.Hold, content.Session = g.Guard, g.Session
	return public
}

// GuardOf is the reverse of [Guard.Public].
func GuardOf(public consensus.Guard) Guard {
	content := hidden.Of(&public)
	s, _ := content.Session.(*Session)
	return Guard{content.Hold, s}
}
