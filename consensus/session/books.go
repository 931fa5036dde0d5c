package session

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// books say which commands of a session are settled: answered, or given up. The cluster keeps
// the answer of every other one, so that a copy of it is not applied twice, and refuses late
// copies of the settled ones. What is never settled is kept there until the session ends, and
// 4096 of them are all that it keeps.
//
//	sequences   1 2 3 4   5        6 7       8        9
//	            settled   at work  settled   unknown  at work
//	            < floor            untold
//
// Most commands are answered in the order in which they were sent, and the floor says it
// all. One without an answer, which its caller may still ask for, holds the floor back for
// all that come after: those are named one by one.
type books struct {
	seq     uint64              // last sequence given
	floor   uint64              // every sequence below it is settled
	settled map[uint64]struct{} // settled sequences above floor
	untold  []uint64            // those of them that the cluster may not know of yet
	unknown []uint64            // outcomes that may still be asked for, oldest first

	received  uint64 // at least the bytes of received answers that the cluster still stores
	atRenewal uint64 // seq at the last renewal
}

const (
	// lagging is how far the floor may fall behind before commands name the settled
	// sequences above it. Below that the floor alone says enough, and a list would cost
	// every command its bytes.
	lagging = 512

	// named is how many a command names at most; more go with the next ones.
	named = 32

	// retryable is how many unknown outcomes of a session can still be asked for: the
	// answer to each is kept in the cluster.
	retryable = 256

	// memory is after how many commands an unknown outcome cannot be asked for any more.
	// Without it one that nobody ever asks for would let settled grow without end.
	memory = 1 << 16
)

// newBooks are those of the boot'th process of a session.
func newBooks(boot uint64) books {
	last := command.Sequences(boot)
	return books{seq: last, floor: last + 1, settled: map[uint64]struct{}{}}
}

func (b *books) next() uint64 {
	b.seq++
	return b.seq
}

// acknowledge says which answers the cluster may forget: all below floor, and some above it.
func (b *books) acknowledge() (floor uint64, done []uint64) {
	if b.seq-b.floor < lagging {
		return b.floor, nil
	}
	b.untold = slices.DeleteFunc(b.untold, func(q uint64) bool { return q < b.floor })
	return b.floor, slices.Clone(b.untold[:min(len(b.untold), named)])
}

// told takes note that the cluster knows of these: a command that named them was answered.
func (b *books) told(done []uint64) {
	if len(done) > 0 {
		b.untold = slices.DeleteFunc(b.untold, func(q uint64) bool { return slices.Contains(done, q) })
	}
}

// receive counts the answer to cmd.
func (b *books) receive(cmd *command.Cmd, size int) {
	if cmd.Floor == b.seq { // it has acknowledged all others
		b.received = 0
	}
	b.received += uint64(size) + answerOverhead
}

// settle marks a command as answered or given up: a late copy of it will be refused.
func (b *books) settle(seq uint64) {
	b.unknown = slices.DeleteFunc(b.unknown, func(q uint64) bool { return q == seq })
	b.enter(seq)
	for len(b.unknown) > 0 && b.seq-b.unknown[0] > memory {
		b.giveUp()
	}
}

// enter puts a settled sequence where it belongs, and moves the floor past all that are
// settled without a gap.
func (b *books) enter(seq uint64) {
	if seq < b.floor {
		return
	}
	if seq > b.floor {
		b.settled[seq] = struct{}{}
		b.untold = append(b.untold, seq)
		return
	}
	b.floor++
	for {
		if _, ok := b.settled[b.floor]; !ok {
			break
		}
		delete(b.settled, b.floor)
		b.floor++
	}
	if len(b.settled) == 0 {
		b.untold = b.untold[:0]
	}
}

// mayRetry keeps an unknown outcome open for Retry; the oldest beyond the bound is given up.
func (b *books) mayRetry(seq uint64) {
	if seq >= b.floor && !slices.Contains(b.unknown, seq) {
		b.unknown = append(b.unknown, seq)
	}
	if len(b.unknown) > retryable {
		b.giveUp()
	}
}

// giveUp gives the oldest unknown outcome up.
func (b *books) giveUp() {
	oldest := b.unknown[0]
	b.unknown = slices.Delete(b.unknown, 0, 1)
	b.enter(oldest)
}
