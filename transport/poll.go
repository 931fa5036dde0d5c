package transport

import (
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// pollEvery is the time between two looks at the socket of a busy process.
const pollEvery = 2 * time.Millisecond

// awaitPacket polls the socket while Go's run queue is long. A reader that the network wakes would
// wait behind every goroutine that computes, but one that a timer wakes runs next.
func (f *udpFilter) awaitPacket() {
	if f.coalesced != nil && len(f.coalesced.unread) > 0 {
		return
	}
	for lag.Queued() && f.t.ctx.Err() == nil && drained(f.UDPConn) {
		time.Sleep(pollEvery)
	}
}
