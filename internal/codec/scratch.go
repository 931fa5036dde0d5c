package codec

import "weak"

// Scratch remembers a buffer from one use to the next, unless the garbage collector runs in between. Unlike in a
// sync.Pool, occasional small uses do not keep a large buffer alive. It is for one user at a time, and
// the zero Scratch is ready.
type Scratch struct{ last weak.Pointer[[]byte] }

// Take returns the buffer, emptied. The caller stores it back through the pointer if it grows, and must
// stop using its bytes before the next Take.
func (s *Scratch) Take() *[]byte {
	b := s.last.Value()
	if b == nil {
		b = new([]byte)
		s.last = weak.Make(b)
	}

	*b = (*b)[:0]
	return b
}
