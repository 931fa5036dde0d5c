package machine

import (
	"slices"
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// window is what a session remembers of its commands, so that none is applied twice (L4).
// A sequence is in one of three states: forgotten (below floor, or in done), answered (in
// answers), or not seen yet.
//
// A copy of an answered one gets its answer again, and a copy of a forgotten one is
// refused: its sender has acknowledged it, so nobody waits. This is the table of clients
// of the thesis of D. Ongaro, section 6.3, for clients with many commands under way at a
// time.
//
// With floor 5, done 7-8 and an answer to 6:
//
//	1 2 3 4     5          6          7 8         9 ...
//	forgotten   not seen   answered   forgotten   not seen
//
// When 5 and 6 are acknowledged the floor goes to 9, and nothing is left to remember.
type window struct {
	floor   uint64
	done    []span                    // forgotten from floor on: sorted, disjoint, not touching, above floor
	answers map[uint64]command.Result // by sequence
	bytes   uint64                    // of the bodies of answers
	refused []span                    // see window_refusals.go
}

// span is the sequences from, from+1, ... to-1.
type span struct{ from, to uint64 }

func (s *span) Fields(k *codec.Coder) { k.Uint64(&s.from); k.Uint64(&s.to) }

// maxDone is how many of Cmd.Done are looked at. Each may move all that are remembered, and all
// replicas stand still for that long: with 300 000 of them, which fit one command, for minutes.
const maxDone = 4096

// acknowledge forgets the answers that the sender has or does not want any more.
func (w *window) acknowledge(floor uint64, done []uint64, most uint64) {
	w.dropRefusals(floor)
	for _, seq := range done[:min(len(done), maxDone)] {
		w.forget(seq)
	}
	// A sender that acknowledges every other command would leave holes without end. There
	// are more than it may have commands outstanding, so the oldest hole is of one that it
	// has given up: to refuse that is safe.
	for uint64(len(w.done)) > most {
		floor = max(floor, w.done[0].to)
		w.raise(floor)
	}
	w.raise(floor)
}

// raise moves the floor up, and on over what was forgotten just above it.
func (w *window) raise(floor uint64) {
	if floor > w.floor {
		w.drop(w.floor, floor)
		w.floor = floor
	}
	n := 0
	for n < len(w.done) && w.done[n].from <= w.floor {
		w.floor = max(w.floor, w.done[n].to)
		n++
	}
	w.done = slices.Delete(w.done, 0, n)
}

// drop removes the answers from..to-1, by the shorter way.
func (w *window) drop(from, to uint64) {
	if to-from < uint64(len(w.answers)) {
		for seq := from; seq < to; seq++ {
			w.remove(seq)
		}
		return
	}
	for seq := range w.answers {
		if seq >= from && seq < to {
			w.remove(seq)
		}
	}
}

func (w *window) remove(seq uint64) {
	if r, ok := w.answers[seq]; ok {
		w.bytes -= uint64(len(r.Body))
		delete(w.answers, seq)
	}
}

// refuse sees to it that no copy of seq is carried out any more. Done may touch the floor
// by that, and a snapshot of such a state would not restore (L4), so the floor follows.
func (w *window) refuse(seq uint64) {
	w.forget(seq)
	w.raise(w.floor)
}

// forget puts seq into done. The floor is raised when the last one has come.
func (w *window) forget(seq uint64) {
	// The largest number has none after it, where its span would have to end. No sender gets there.
	if seq == 1<<64-1 || w.forgotten(seq) {
		return
	}
	w.remove(seq)
	w.done = withSequence(w.done, seq)
}

// withSequence adds seq to sorted spans that lack it.
func withSequence(spans []span, seq uint64) []span {
	i := firstAbove(spans, seq)
	left := i > 0 && spans[i-1].to == seq
	right := i < len(spans) && spans[i].from == seq+1
	switch {
	case left && right:
		spans[i-1].to = spans[i].to
		return slices.Delete(spans, i, i+1)
	case left:
		spans[i-1].to++
	case right:
		spans[i].from--
	default:
		return slices.Insert(spans, i, span{seq, seq + 1})
	}
	return spans
}

// firstAbove returns the index of the first span that starts above seq.
func firstAbove(spans []span, seq uint64) int {
	return sort.Search(len(spans), func(i int) bool { return spans[i].from > seq })
}

func hasSequence(spans []span, seq uint64) bool {
	i := firstAbove(spans, seq)
	return i > 0 && seq < spans[i-1].to
}

// forgotten reports whether seq was answered or given up: a copy of it comes too late and
// must not be carried out, although nobody knows its answer any more (L4).
func (w *window) forgotten(seq uint64) bool {
	return seq < w.floor || hasSequence(w.done, seq)
}

// seen returns what a copy of seq is answered with.
func (w *window) seen(seq uint64) (command.Result, bool) {
	if r, ok := w.answers[seq]; ok {
		return r, true
	}
	return command.Result{Code: command.Stale}, w.forgotten(seq)
}

// remember keeps an answer. The one before goes first, because a wait that is cancelled
// changes the answer of its Acquire, and both would count.
func (w *window) remember(seq uint64, r command.Result) {
	if w.answers == nil {
		w.answers = map[uint64]command.Result{}
	}
	w.remove(seq)
	w.answers[seq] = r
	w.bytes += uint64(len(r.Body))
}

// replace changes an answer that is still kept.
func (w *window) replace(seq uint64, r command.Result) {
	if _, ok := w.answers[seq]; ok {
		w.remember(seq, r)
	}
}

// answerRoom is charged for an answer beside its body, about what its place in the map
// takes: most answers have no body, and would be free.
const answerRoom = 96

// spanRoom is that of a span.
const spanRoom = 16

// weight is about what the window takes.
func (w *window) weight() uint64 {
	return w.bytes + answerRoom*uint64(len(w.answers)) + spanRoom*uint64(len(w.done)+len(w.refused))
}

func (w *window) Fields(k *codec.Coder) {
	k.Uint64(&w.floor)
	codec.List(k, &w.done)
	var seqs []uint64
	if len(w.answers) > 0 {
		seqs = table.SortedKeys(w.answers)
	}
	n := k.Count(len(seqs))
	for i := 0; i < n && k.Err == nil; i++ {
		var seq uint64
		var r command.Result
		if !k.Reading {
			seq = seqs[i]
			r = w.answers[seq]
		}
		k.Uint64(&seq)
		r.Fields(k)
		if k.Reading {
			r.Body = table.Clone(r.Body)
			w.remember(seq, r)
		}
	}
	if k.Has(version.RepeatedRefusals) {
		codec.List(k, &w.refused)
	}
}
