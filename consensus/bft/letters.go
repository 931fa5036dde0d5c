package bft

import (
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

const (
	// A letter can be confirmed before its predecessor, if a liar signs only the later one. It then
	// waits this long, and behind at most so many others, before the predecessor counts as lost.
	gapPatience = 300 * time.Millisecond
	maxEarly    = 32
)

// digests remembers the digests of the latest letters by their numbers.
type digests [256]struct {
	number uint64
	digest [sha256.Size]byte
}

func (d *digests) put(number uint64, digest [sha256.Size]byte) {
	e := &d[number%uint64(len(d))]
	e.number, e.digest = number, digest
}

// compare reports whether a letter of this number is known, and whether it has this digest.
func (d *digests) compare(number uint64, digest [sha256.Size]byte) (known, same bool) {
	e := &d[number%uint64(len(d))]
	return e.number == number, e.number == number && e.digest == digest
}

// stream is the client's side of a wire.Stream. cluster.mu guards it.
type stream struct {
	wire.Stream
	sent      uint64 // the number of the last batch
	delivered uint64 // the number of the last letter that was acted on
	accepted  digests
	early     map[uint64]*wire.Letter // accepted, but behind a gap
	waiting   time.Time               // since when early has not been empty
}

// signedLetter counts one replica's copy of a letter, and accepts the letter with the (f+1)th.
func (c *cluster) signedLetter(l *link, payload []byte) error {
	var letter wire.Letter
	signed, err := wire.Open(payload)
	if err != nil || signed.Kind != wire.KindLetter || signed.Signer != l.key || letter.DecodeHead(signed.Body) != nil || letter.Number == 0 {
		return errors.New("it sent a malformed letter")
	}

	s := c.interested(&letter, signed.Digest)
	if s == nil {
		return nil
	}
	if !signed.Verify(c.name) {
		return errors.New("it sent a letter without a valid signature")
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	// The stream may have been replaced while the signature was verified without the lock.
	if c.stream != s {
		return nil
	}

	if known, same := s.accepted.compare(letter.Number, signed.Digest); known {
		if !same {
			c.suspect(l)
		}
		return nil
	}

	l.letters.put(letter.Number, signed.Digest)
	matching := c.count(func(o *link) bool { _, same := o.letters.compare(letter.Number, signed.Digest); return same })
	if matching < c.enough() || letter.Number <= s.delivered {
		return nil
	}

	// Only the head was decoded so far. The matching copies include an honest one, so the rest is worth decoding.
	if err := letter.Decode(signed.Body); err != nil {
		return err
	}

	for _, o := range c.links {
		if known, same := o.letters.compare(letter.Number, signed.Digest); known && !same {
			c.suspect(o)
		}
	}

	s.accepted.put(letter.Number, signed.Digest)
	if len(s.early) == 0 {
		s.waiting = time.Now()
	}
	s.early[letter.Number] = &letter

	c.deliver()
	if len(s.early) > maxEarly {
		c.skipGap()
	}

	c.sendable.Notify()
	return nil
}

// interested returns the current stream if the letter is for it and could tell something new. So
// the signatures of the copies that arrive after the (f+1)th are never verified.
func (c *cluster) interested(letter *wire.Letter, digest [sha256.Size]byte) *stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stream
	if s == nil || letter.Member != c.public || letter.Stream != s.Stream {
		return nil
	}
	if known, same := s.accepted.compare(letter.Number, digest); same || (!known && letter.Number <= s.delivered) {
		return nil
	}
	return s
}

func (c *cluster) suspect(l *link) {
	if !c.suspects[l.Name] && !c.closed {
		c.suspects[l.Name] = true
		// Not under c.mu: the handler is the user's.
		c.work.Go(func() {
			c.log.Warn("a replica signed a false answer, which was ignored", "cluster", c.name, "replica", l.Name)
		})
	}
}

// deliver acts on the accepted letters that are next in order. c.mu is held.
func (c *cluster) deliver() {
	for s := c.stream; s.early[s.delivered+1] != nil; {
		s.delivered++
		letter := s.early[s.delivered]
		delete(s.early, s.delivered)
		c.step, c.calls.batches = max(c.step, letter.Step), 0
		for i := range letter.Answers {
			c.answer(&letter.Answers[i])
		}
		c.routes.post(letter.Events, letter.Lost)
	}
}

// skipGap gives up on the letters before the early ones. c.mu is held.
func (c *cluster) skipGap() {
	s := c.stream
	s.delivered, s.waiting = slices.Min(slices.Collect(maps.Keys(s.early)))-1, time.Now()
	c.missedLetters()
	c.deliver()
}

// missedLetters asks again for all that lost letters may have said. c.mu is held.
func (c *cluster) missedLetters() {
	for _, k := range c.calls.byID {
		k.unsure = k.unsure || k.copies > 0
	}
	c.calls.requeueIf(func(*call) bool { return true })
	c.routes.post(nil, true)
	c.sendable.Notify()
}

// heardGone drops the stream once f+1 replicas say that the cluster has forgotten it, which happens
// when the member has many newer clients. c.mu is held.
func (c *cluster) heardGone(l *link, birth uint64) {
	if c.stream == nil || c.stream.Birth != birth {
		return
	}
	l.gone = true
	if c.count(func(o *link) bool { return o.gone }) < c.enough() {
		return
	}
	for _, o := range c.links {
		o.gone, o.letters = false, digests{}
	}
	c.stream, c.minBirth = nil, birth+1
	c.missedLetters()
}
