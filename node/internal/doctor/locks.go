package doctor

import (
	"slices"

	"github.com/clatter-go/clatter/internal/display"
)

func (e *examination) checkLocks() {
	for _, l := range slices.Concat(e.State.Locks.First, e.State.Semaphores.First) {
		if len(l.Holders) == 0 || len(l.Waiters) == 0 {
			continue
		}
		if held, waited := e.now.Sub(l.Holders[0].Since), e.now.Sub(l.Waiters[0].Since); min(held, waited) > longWait {
			e.report(Warning, "lock_wait", "Check whether the holder is stuck. 'clatter locks revoke' takes a lock from it.",
				"%s has held %s for %s, and has %s, the first for %s.", l.Holders[0].Node, display.Quote(l.Name), display.Duration(held), display.Count(l.Waiting, "waiter"), display.Duration(waited))
		}
	}
}
