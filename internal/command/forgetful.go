package command

import "github.com/clatter-go/clatter/internal/codec"

// Forgetful is the Body of the answer to OpenSession and Resume, if the leader is a lone node in memory.
// Such a node forgets its holds at a restart, while their owners in other processes go on. So it promises
// only short leases, and no hold is taken until those of an earlier process are over.
//
// The leader adds it outside the state machine, and it is never stored. Both fields are nanoseconds.
type Forgetful struct {
	// MaxTTL is the longest TTL that the owner may rely on, or 0 if there is no limit.
	MaxTTL uint64
	// Wait is how long after this answer the session must not take a hold.
	Wait uint64
}

// Fields implements Message.
func (m *Forgetful) Fields(k *codec.Coder) {
	k.Uint64(&m.MaxTTL)
	k.Uint64(&m.Wait)
}
