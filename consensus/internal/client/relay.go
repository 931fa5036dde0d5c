package client

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/mailbox"
)

const probeEvery = time.Second // a relayed node looks whether it reaches the leader itself again

// answers reports whether a node answers a call within about the time after which
// voters call a leader lost.
func (c *Client) answers(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*c.cfg.Pace.ElectionTimeout())
	defer cancel()
	_, err := c.whoLeads(ctx, name)
	return err == nil
}

// What became of the way that a link takes.
const (
	wayOpen uint32 = iota
	wayLost        // its first hop does not answer
	wayBack        // relayed, and the leader itself answers again
)

// doubt asks the voters who leads, and the one whom l goes to whether it is there at
// all. A leader that is there and says nothing keeps its link: its disk may hang, and
// another way to it would be no better. While that node does not answer, the voters are
// asked to report its successor.
func (c *Client) doubt(ctx context.Context, l *RemoteLink) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.askWhoLeads(ctx, l.Name) })
	silent, answered := context.WithCancel(ctx)
	defer answered()
	wg.Go(func() {
		// A leader that is only busy mostly answers within this time, and the voters are spared the call.
		if mailbox.Sleep(silent, c.cfg.Pace.Tick) == nil {
			c.awaitSuccessor(silent, l)
		}
	})
	before := l.heard.Load()
	// A frame on the stream that came meanwhile is as good as an answer.
	if !c.answers(ctx, l.Name) && ctx.Err() == nil && l.heard.Load() == before {
		l.end(wayLost)
	}
}

// lookBack asks the leader of a relayed link until it answers this node itself.
func (c *Client) lookBack(ctx context.Context, l *RemoteLink) {
	for mailbox.Sleep(ctx, probeEvery) == nil {
		_, leader, _ := c.compass.Read()
		if leader != "" && leader != l.Name && c.answers(ctx, leader) {
			l.end(wayBack)
			return
		}
	}
}

// end makes lookOut return, and with it the link.
func (l *RemoteLink) end(why uint32) {
	l.way.CompareAndSwap(wayOpen, why)
	l.refused.Notify()
}
