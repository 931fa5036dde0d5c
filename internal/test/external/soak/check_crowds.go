package soak

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkCrowds requires that no call of a crowd is refused, because a process never reaches the limit of
// calls in flight. The crowds' counter must lie between the additions that succeeded and those that may have.
func checkCrowds(h *History, fail report) {
	for _, e := range h.all(event.Overloaded) {
		fail(fmt.Sprintf("%d calls are refused", e.N), e)
	}

	var least, most int64
	for _, e := range h.all(event.Crowd) {
		least += e.Sum
		most += e.N
	}
	for _, e := range h.ok(event.FinalCrowd) {
		if e.N < least {
			fail(fmt.Sprintf("%d additions are lost", least-e.N), e)
		}
		if e.N > most {
			fail(fmt.Sprintf("the sum exceeds the number of additions, which is at most %d", most), e)
		}
	}
}
