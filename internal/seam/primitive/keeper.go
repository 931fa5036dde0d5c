package primitive

import (
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/lease"
)

// Host is a node, another site or a Byzantine client, or a user's type that wraps one.
type Host interface{ KV(prefix string) *kv.KV }

// Keeper returns the keeper through which h reaches its cluster. It returns nil if h has none, as a node that was not
// started or a user's mock. It allocates, so a caller on a hot path keeps the result.
func Keeper(h Host) *lease.Keeper {
	store := h.KV("")
	if store == nil {
		return nil
	}
	return Keys.Keeper(store)
}
