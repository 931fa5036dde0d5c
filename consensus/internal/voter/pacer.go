package voter

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

const (
	paceFloor  = 512 << 10 // bytes a second: a transfer on a bad link must still come to an end
	paceStart  = 8 << 20
	paceCap    = 64 << 20 // more would take a whole processor for encryption and packets alone
	paceEvery  = 20 * time.Millisecond
	paceQueue  = 10 * time.Millisecond // that a transfer may make others wait in the network
	paceCredit = 1 << 20               // what may go at once after a pause
)

// pacer says how long a bulk sender waits, so that what it puts in the queues of the network delays
// heartbeats by no more than about paceQueue. Whether heartbeats run on another connection makes no
// difference to a full link, and no priority does: only the sender can keep the queue short.
type pacer struct {
	rate   float64 // bytes a second
	credit float64 // bytes that may go now; below 0 is a debt to wait for
	last   time.Time
	judged time.Time
}

func newPacer(now time.Time) pacer {
	return pacer{rate: paceStart, credit: paceCredit, last: now, judged: now}
}

// wait returns when so many bytes may go.
func (p *pacer) wait(ctx context.Context, st *transport.Stream, bytes int) error {
	now := time.Now()
	latest, least := st.RTT()
	p.judge(now, latest, least)
	wait.Sleep(ctx, p.spend(now, bytes))
	return ctx.Err()
}

// spend takes so many bytes and returns how long to wait before they go.
func (p *pacer) spend(now time.Time, bytes int) time.Duration {
	p.credit = min(p.credit+p.rate*now.Sub(p.last).Seconds(), paceCredit) - float64(bytes)
	p.last = now
	if p.credit >= 0 {
		return 0
	}
	return time.Duration(-p.credit / p.rate * float64(time.Second))
}

// judge moves the rate by the round trips measured last: down fast, since others wait
// meanwhile, and up slowly. One chunk alone makes others wait for as long as it takes on
// the link; counted as a queue it would bring every link down to the floor on which that is
// longer than paceQueue.
func (p *pacer) judge(now time.Time, latest, least time.Duration) {
	if now.Sub(p.judged) < paceEvery {
		return
	}
	p.judged = now
	own := time.Duration(carryChunk / p.rate * float64(time.Second))
	if latest-least > paceQueue+own {
		p.rate *= 0.8
	} else {
		p.rate *= 1.05
	}
	p.rate = min(max(p.rate, paceFloor), paceCap)
}
