package command

import "github.com/clatter-go/clatter/internal/codec"

// Expiry is when the lifetime of a key ends. It is zero for a key that has none.
type Expiry struct {
	Due  uint64 // in ns of cluster time
	Real bool   // Due is in real time instead
}

// Fields codes the expiry.
func (m *Expiry) Fields(k *codec.Coder) { k.Uint64(&m.Due); k.Bool(&m.Real) }

// KeyExpiry is the expiry of a key, which has the revision Rev.
type KeyExpiry struct {
	Key    string
	Rev    Rev
	Expiry Expiry
}

// Fields codes the key and its expiry.
func (m *KeyExpiry) Fields(k *codec.Coder) {
	k.String(&m.Key)
	k.Uint64((*uint64)(&m.Rev))
	m.Expiry.Fields(k)
}

// ExpiryList answers QueryExpiries.
type ExpiryList struct {
	Keys       []KeyExpiry
	Clock, Now uint64 // the cluster time and the real time of the last entry
	Next       string // Query.After for the next page, or "" if this is the last
}

// Fields codes the list.
func (m *ExpiryList) Fields(k *codec.Coder) {
	codec.List(k, &m.Keys)
	k.Uint64(&m.Clock)
	k.Uint64(&m.Now)
	k.String(&m.Next)
}
