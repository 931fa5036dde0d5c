package soak

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkLimiters requires that no interval contains more admitted calls than burst + rate × its length.
// A call counts only if it lies wholly inside the interval, so a slow caller causes no false alarm.
func checkLimiters(h *History, fail report) {
	for _, kind := range []event.Kind{event.Strict, event.Leased} {
		admitted := sorted(h.ok(kind), byEnd)
		for _, first := range admitted {
			count := 0
			for i := range admitted {
				last := &admitted[i]
				if last.Start < first.Start {
					continue
				}
				length := last.End - first.Start
				count++
				if count > event.LimitBurst+int(length/event.LimitInterval) {
					fail(fmt.Sprintf("%d calls were admitted in %v", count, length), first, *last)
					break
				}
			}
		}
	}
}
