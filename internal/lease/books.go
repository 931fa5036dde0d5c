package lease

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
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
// all that come after: those are named one by one. Each is named by one command, and by
// another only if that one gets no answer.
type books struct {
	seq     uint64              // last sequence given
	floor   uint64              // every sequence below it is settled
	settled map[uint64]struct{} // settled sequences above floor
	untold  []uint64            // those that no command has named; some may be below floor by now
	unknown []uint64            // outcomes that may still be asked for, oldest first

	crowded bool   // the cluster's window was full since floor last caught up
	total   uint64 // bytes of all received answers

	checkedSeq, checkedTotal uint64 // seq and total when unknown outcomes last seemed to fill the window

	received  uint64 // at least the bytes of received answers that the cluster still stores
	hasBodies bool   // one of those answers may have a body
	atRenewal uint64 // seq at the last renewal
}

const (
	// lagging is how far the floor may fall behind before commands name the settled
	// sequences above it. Below that the floor alone says enough, and a list would cost
	// every command its bytes.
	lagging = 512

	// retryable is how many unknown outcomes of a session can still be asked for: the
	// answer to each is kept in the cluster.
	retryable = 256

	// memory is after how many commands an unknown outcome cannot be asked for any more.
	// Without it one that nobody ever asks for would let settled grow without end.
	memory = 1 << 16
)

// signature is a command's sequence with the answers that it acknowledges.
type signature struct {
	seq, floor uint64
	done       []uint64

	complete bool   // it leaves no settled sequence unnamed
	total    uint64 // books.total when it was made
}

// newBooks are those of the boot'th process of a session.
func newBooks(boot uint64) books {
	last := command.Sequences(boot)
	return books{seq: last, floor: last + 1, settled: map[uint64]struct{}{}}
}

func (b *books) next() uint64 {
	b.seq++
	return b.seq
}

// sign says which answers the command seq lets the cluster forget: all below floor, and some above it.
// The command must end with answered, unanswered or mayRetry.
func (b *books) sign(seq uint64) signature {
	g := signature{seq: seq, floor: b.floor, total: b.total}
	if b.seq-b.floor >= lagging || b.crowded || len(b.unknown) > 0 {
		for ; len(b.untold) > 0 && len(g.done) < flow.MaxNamed; b.untold = b.untold[1:] {
			if b.untold[0] > b.floor {
				g.done = append(g.done, b.untold[0])
			}
		}
	}

	g.complete = len(b.untold) == 0
	return g
}

// answered settles a command. Its answer proves that its acknowledgements were applied.
func (b *books) answered(g *signature, res *command.Result) {
	if g.floor == b.seq { // it has acknowledged all others
		b.received, b.hasBodies = 0, false
	}
	b.hasBodies = b.hasBodies || len(res.Body) > 0
	b.received += uint64(len(res.Body)) + answerOverhead

	if flow.Crowded(res) {
		b.makeRoom(g, res)
	} else {
		b.total += uint64(len(res.Body))
	}
	b.settle(g.seq)
}

// unanswered settles a command that was not applied, or whose outcome nobody will ask for.
func (b *books) unanswered(g *signature) {
	b.untold = append(b.untold, g.done...)
	b.settle(g.seq)
}

// mayRetry keeps an unknown outcome open for Retry, unless its answer has arrived meanwhile. The oldest
// beyond the bound is given up.
func (b *books) mayRetry(g *signature) {
	if b.isSettled(g.seq) {
		return
	}
	b.untold = append(b.untold, g.done...)
	if !slices.Contains(b.unknown, g.seq) {
		b.unknown = append(b.unknown, g.seq)
	}
	b.keep(retryable)
}

// makeRoom reacts to a command that the cluster's window has refused. From now on commands name what is
// settled. Unknown outcomes are given up only if they take so much of the window that they stop other calls.
func (b *books) makeRoom(g *signature, refusal *command.Result) {
	b.crowded = true

	if refusal.RefusedBy() == command.BoundOutstanding {
		if refusal.N > 0 {
			b.keep(int(min(refusal.N/2, retryable)))
		}
		return
	}

	// Their sizes are not known, but they are what the received answers do not explain. Those may still be on
	// their way, so the oldest half goes only if the commands of the last check have brought few bytes too.
	unexplained := g.complete && b.total-g.total < refusal.N/2
	if !unexplained || len(b.unknown) == 0 || g.seq <= b.checkedSeq || b.awaitsAnswerBefore(g.seq) {
		return
	}
	if b.checkedSeq != 0 && b.total-b.checkedTotal < refusal.N/2 {
		b.keep(len(b.unknown) / 2)
	}
	b.checkedSeq, b.checkedTotal = b.seq, b.total
}

// awaitsAnswerBefore reports whether an earlier command is still in flight. Its answer may be what fills the
// window, because a short refusal can overtake it.
func (b *books) awaitsAnswerBefore(seq uint64) bool {
	for seq--; seq >= b.floor; seq-- {
		if !b.isSettled(seq) && !slices.Contains(b.unknown, seq) {
			return true
		}
	}
	return false
}

// settle marks a command as answered or given up: a late copy of it will be refused.
func (b *books) settle(seq uint64) {
	if i := slices.Index(b.unknown, seq); i >= 0 {
		b.unknown = slices.Delete(b.unknown, i, i+1)
	}
	b.enter(seq)
	for len(b.unknown) > 0 && b.seq-b.unknown[0] > memory {
		b.keep(len(b.unknown) - 1)
	}
}

func (b *books) isSettled(seq uint64) bool {
	_, above := b.settled[seq]
	return above || seq < b.floor
}

// enter puts a settled sequence where it belongs, and moves the floor past all that are
// settled without a gap.
func (b *books) enter(seq uint64) {
	if b.isSettled(seq) {
		return
	}
	if seq > b.floor {
		b.settled[seq] = struct{}{}
		b.untold = append(b.untold, seq)
		return
	}

	for b.floor++; b.isSettled(b.floor); b.floor++ {
		delete(b.settled, b.floor)
	}
	for len(b.untold) > 0 && b.untold[0] < b.floor {
		b.untold = b.untold[1:]
	}
	if len(b.settled) == 0 {
		b.crowded = false
	}
}

// keep gives up all but the n newest unknown outcomes.
func (b *books) keep(n int) {
	excess := max(len(b.unknown)-n, 0)
	for _, seq := range b.unknown[:excess] {
		b.enter(seq)
	}
	b.unknown = slices.Delete(b.unknown, 0, excess)
}
