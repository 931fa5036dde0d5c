package app

import (
	"bytes"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

const (
	// MaxStreams is how many clients of one member are remembered.
	MaxStreams = 128

	// window is by how many numbers a batch may be overtaken.
	window = wire.Window
)

// stream records which batches of one client have been executed. A replayed renewal would keep a
// dead holder's lock.
type stream struct {
	wire.Stream
	batches numbers
	letters uint64
	used    uint64 // the height of its last batch
}

// numbers is a set in which everything far below the highest number counts as present.
type numbers struct {
	highest uint64
	present [window / 8]byte // one bit for each of the numbers up to highest, modulo window
}

func (s *numbers) bit(number uint64) (at *byte, mask byte) {
	return &s.present[number%window/8], 1 << (number % 8)
}

func (s *numbers) fresh(number uint64) bool {
	at, mask := s.bit(number)
	return number > s.highest || (s.highest-number < window && *at&mask == 0)
}

func (s *numbers) record(number uint64) {
	if number > s.highest {
		for i := range min(number-s.highest, window) {
			at, mask := s.bit(number - i)
			*at &^= mask
		}
		s.highest = number
	}
	at, mask := s.bit(number)
	*at |= mask
}

func (acct *account) admit(b *wire.Batch) error {
	s := acct.streams[b.Client]
	known := s != nil && s.Birth == b.Birth
	switch {
	case known && !s.batches.fresh(b.Number):
		return ErrReplayed
	case !known && b.Birth < acct.minBirth:
		return ErrGone
	}
	return nil
}

// stream returns the stream of an admitted batch, and begins it if necessary. It returns nil if the
// batch claims a birth that cannot be.
func (acct *account) stream(id wire.Stream, height uint64) *stream {
	if s := acct.streams[id.Client]; s != nil {
		if s.Birth != id.Birth {
			return nil
		}
		return s
	}
	if id.Birth >= height {
		return nil // forgetting it would raise minBirth above every honest birth
	}
	if len(acct.streams) >= MaxStreams {
		acct.forgetIdlest()
	}
	s := &stream{Stream: id}
	acct.streams[id.Client] = s
	return s
}

func (acct *account) forgetIdlest() {
	var idlest *stream
	for _, s := range acct.streams {
		if idlest == nil || s.used < idlest.used || (s.used == idlest.used && bytes.Compare(s.Client[:], idlest.Client[:]) < 0) {
			idlest = s
		}
	}
	delete(acct.streams, idlest.Client)
	acct.minBirth = max(acct.minBirth, idlest.Birth+1)
}
