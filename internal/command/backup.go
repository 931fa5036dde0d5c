package command

import "github.com/clatter-go/clatter/internal/codec"

// Restore brings one piece of a backup, as machine.Pieces makes them. Its answer is OK, and after
// the last piece the state is that of the backup. Conflict: the piece does not follow what
// came before, since another restore has begun. Invalid: the whole is no backup, Body says
// why. After those two nothing of it is left and nothing has changed.
type Restore struct {
	Sum  uint64 // of the whole backup, which it also names
	Size uint64 // bytes of the whole
	At   uint64 // how many of them were brought before: 0 drops what another restore has brought
	Data []byte
}

func (m *Restore) Fields(k *codec.Coder) {
	k.Uint64(&m.Sum)
	k.Uint64(&m.Size)
	k.Uint64(&m.At)
	k.Bytes(&m.Data)
}
