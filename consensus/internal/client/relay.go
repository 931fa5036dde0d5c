package client

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

const probeEvery = time.Second // a relayed node looks whether it reaches the leader itself again

const (
	// answerWaits is how many times a call and its answer wait for a processor.
	answerWaits = 4

	// maxPause is how long a silent link is kept while no other way to the leader answers either.
	maxPause = answerWaits * lag.Max
)

// awaitOverdue waits for about the time after which voters call a leader lost, and reports false if
// ctx ends first. It reads the scheduling delay last, because a load may begin during the wait.
func (c *Client) awaitOverdue(ctx context.Context) bool {
	if !wait.Sleep(ctx, 2*c.cfg.Pace.ElectionTimeout()) {
		return false
	}
	delay := lag.MeterOf(c.cfg.Transport).Current()
	return wait.Sleep(ctx, lag.Allowance(delay, answerWaits))
}

// answers reports whether a node answers a call. If the answer is overdue, the call goes on until
// overdue returns.
func (c *Client) answers(ctx context.Context, name string, overdue func(context.Context)) bool {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		defer cancel()
		if c.awaitOverdue(ctx) && overdue != nil {
			overdue(ctx)
		}
	})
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
// asked to report its successor. A link to the leader outlasts an overdue answer: see outwait.
func (c *Client) doubt(ctx context.Context, l *RemoteLink) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.askWhoLeads(ctx, l.Name) })
	silent, answered := context.WithCancel(ctx)
	defer answered()
	wg.Go(func() {
		// A leader that is only busy mostly answers within this time, and the voters are spared the call.
		if wait.Sleep(silent, c.cfg.Pace.Tick) {
			c.awaitSuccessor(silent, l)
		}
	})
	before := l.heard.Load()
	alive := c.answers(ctx, l.Name, func(ctx context.Context) {
		if _, leader, _ := c.compass.Read(); l.heard.Load() == before && (l.spoke.Load() || l.Name == leader) {
			c.outwait(ctx, l)
		}
	})
	switch {
	// A frame on the stream that came meanwhile is as good as an answer.
	case alive || l.heard.Load() != before:
		l.resume()
	case ctx.Err() == nil:
		l.end(wayLost)
	}
}

// outwait keeps a silent link until the leader has answered through another voter, for maxPause at
// most. A leader that is only late answers the earlier, direct call first, which ends ctx. Without
// this, its callers would drop every link before its first answer.
func (c *Client) outwait(ctx context.Context, l *RemoteLink) {
	l.pause()
	ctx, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	_, leader, _ := c.compass.Read()
	c.eachVoter(l.Name, func(name string) {
		for ctx.Err() == nil {
			if c.reaches(ctx, target{name: name, relay: name != leader}) {
				cancel()
			}
			wait.Sleep(ctx, retryMax) // the loop tests ctx
		}
	})
	<-ctx.Done()
}

// reaches reports whether a leader welcomes a command stream that is opened to the target.
func (c *Client) reaches(ctx context.Context, to target) bool {
	st, err := c.cfg.Transport.Open(ctx, to.name, transport.ClassCommand)
	if err != nil {
		return false
	}
	defer st.Cancel()
	defer context.AfterFunc(ctx, st.Cancel)()
	probe := RemoteLink{client: c, Name: to.name, Relayed: to.relay, stream: st}
	return probe.greet()
}

// pause makes l send no more calls, while answers to the earlier ones can still arrive. If the leader
// is gone, the callers that wait can then be told that nothing has happened.
func (l *RemoteLink) pause() {
	l.paused.Store(new(time.Now()))
	l.client.relinked.Notify()
}

// resume sends the calls that have waited for a paused link.
func (l *RemoteLink) resume() {
	if l.paused.Swap(nil) == nil {
		return
	}
	l.client.relinked.Notify()
	l.out.Ready.Notify()
	if lane := l.express.Load(); lane != nil {
		lane.out.Ready.Notify()
	}
}

// lookBack asks the leader of a relayed link until it answers this node itself.
func (c *Client) lookBack(ctx context.Context, l *RemoteLink) {
	for wait.Sleep(ctx, probeEvery) {
		_, leader, _ := c.compass.Read()
		if leader != "" && leader != l.Name && c.answers(ctx, leader, nil) {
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
