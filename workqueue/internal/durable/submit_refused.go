package durable

import (
	"slices"
	"sync"

	"github.com/clatter-go/clatter/internal/command"
)

// mayPartlySucceed reports whether some submissions of a flight that was answered with c may succeed
// without the others. Otherwise one large SubmitAll could starve single submits that would fit, and a
// caller would get the error of another one's predecessor or group.
func (f *flight) mayPartlySucceed(c command.Code) bool {
	if c == command.WindowFull {
		least, most := headrooms(f.subs)
		return least < most
	}
	return len(f.subs) > 1 && (c == command.Full || c == command.NotFound || c == command.Conflict)
}

// firstPieces is how many submissions of a flight that found no room are sent before the others. If one
// of them is refused, that answers the rest.
const firstPieces = 64

// sendSeparately has each submission of a flight judged by itself, in the time of one or two commits.
func (b *submitter) sendSeparately(whole *flight) {
	pieces := b.split(whole)
	if whole.tooLarge && len(pieces) > firstPieces {
		b.flyPieces(pieces[:firstPieces])
		pieces = b.landRefused(pieces[firstPieces:])
	}
	b.flyPieces(pieces)
}

// split returns a flight for each submission of f. That includes those whose callers have left, because
// their Retry must return the cluster's answer. But if f was given up, so are its pieces: its last caller
// has been told that nothing was sent, or waits for its end.
func (b *submitter) split(f *flight) (pieces []*flight) {
	b.mu.Lock()
	defer b.mu.Unlock()

	abandoned := f.abandoned
	if f.attempt != nil && f.attempt.wanted() {
		abandoned = nil
	}
	for _, s := range f.subs {
		piece := &flight{submitter: b, entered: b.entered, abandoned: abandoned}
		piece.add(s)
		pieces = append(pieces, piece)
	}
	return pieces
}

// landRefused ends the pieces that an earlier refusal answers, and returns the others.
func (b *submitter) landRefused(pieces []*flight) (rest []*flight) {
	b.mu.Lock()
	full := b.full
	b.mu.Unlock()

	for _, f := range pieces {
		if !full.covers(f.subs[0]) {
			rest = append(rest, f)
			continue
		}
		f.entered = full.entered // the refusal is no newer for being repeated
		b.land(f, full.reply, full.part)
	}
	return rest
}

// flyPieces sends pieces as the parts of batches, or as concurrent commands if the cluster takes no batches.
func (b *submitter) flyPieces(pieces []*flight) {
	var levels [command.OperatorHeadroom + 1][]*flight // the headroom belongs to the whole command
	size := 0
	for _, f := range pieces {
		headroom := f.subs[0].headroom
		levels[headroom] = append(levels[headroom], f)
		size += f.size
	}

	e, parts := b.engine, 1
	if e.takesBatches() {
		parts = command.MaxParts
	}

	var commands sync.WaitGroup
	for _, level := range levels {
		for chunk := range slices.Chunk(level, parts) {
			commands.Go(func() { e.fly(chunk, size*len(chunk)/len(pieces)) })
		}
	}
	commands.Wait()
}
