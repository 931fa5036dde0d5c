package machine

import (
	"fmt"
	"math"
	"slices"
)

// A full window has no room for the answer to a command that it refuses, so it forgets the sequence. If that
// answer is lost, as in a change of leader, the sender repeats the command, and Stale would leave its outcome
// unknown. From version.RepeatedRefusals on, the window therefore lists such sequences until the sender's
// floor has passed them.

// maxRefusals limits the spans of that list. A sender has about 3,000 commands in flight, and it takes two
// for each span. Beyond the limit the oldest refusals become Stale, which is safe.
const maxRefusals = 2048

// noteRefusal lists a sequence that [window.refuse] has just forgotten.
func (w *window) noteRefusal(seq uint64) {
	if seq == math.MaxUint64 { // no span can end after it
		return
	}
	w.refused = withSequence(w.refused, seq)
	w.refused = slices.Delete(w.refused, 0, max(len(w.refused)-maxRefusals, 0))
}

// wasRefused reports whether seq is known to have been refused, so that no copy of it was applied.
func (w *window) wasRefused(seq uint64) bool {
	return len(w.refused) > 0 && hasSequence(w.refused, seq)
}

// dropRefusals removes the spans that lie wholly below the sender's floor.
func (w *window) dropRefusals(floor uint64) {
	n := 0
	for n < len(w.refused) && w.refused[n].to <= floor {
		n++
	}
	w.refused = slices.Delete(w.refused, 0, n)
}

// checkRefusals verifies that the spans are in order, and that each lies among the forgotten sequences.
func (w *window) checkRefusals() error {
	for i, s := range w.refused {
		ordered := s.from < s.to && (i == 0 || w.refused[i-1].to < s.from)
		if !ordered || !w.forgotten(s.from) || !w.forgotten(s.to-1) {
			return fmt.Errorf("has its refused sequences out of place at %d", s.from)
		}
	}
	return nil
}
