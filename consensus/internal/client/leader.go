package client

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
)

func (c *Client) whoLeads(ctx context.Context, name string) ([]byte, error) {
	h := c.host.Hash()
	return c.cfg.Transport.Call(ctx, name, protocol.MethodLeader, h[:])
}

// askWhoLeads asks the voters but one, all at once: one of them that is dead would cost the others
// a timeout. The compass takes what it hears of the highest term.
func (c *Client) askWhoLeads(ctx context.Context, except string) {
	ctx, cancel := context.WithTimeout(ctx, lag.Stretch(c.cfg.Transport, protocol.RequestTimeout))
	defer cancel()
	c.eachVoter(except, func(name string) { c.learn(c.whoLeads(ctx, name)) })
}

// awaitSuccessor has the other voters report a leader after the term of l as soon as they know one,
// until ctx ends. It polls a voter whose answer has failed.
func (c *Client) awaitSuccessor(ctx context.Context, l *RemoteLink) {
	h := c.host.Hash()
	req := binary.AppendUvarint(h[:], l.term.Load())
	c.eachVoter(l.Name, func(name string) {
		b, err := c.cfg.Transport.Call(ctx, name, protocol.MethodNextLeader, req)
		c.learn(b, err)
		for err != nil && wait.Sleep(ctx, lookEvery/2) {
			c.learn(c.whoLeads(ctx, name))
		}
	})
}

// eachVoter runs ask concurrently for all voters but this node and one other, and waits for it.
func (c *Client) eachVoter(except string, ask func(name string)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, name := range c.host.VoterNames() {
		if name != except && name != c.cfg.Name {
			wg.Go(func() { ask(name) })
		}
	}
}

// learn records a voter's answer about the leader.
func (c *Client) learn(answer []byte, err error) {
	p := protocol.Parser{Rest: answer}
	if term, leader := p.Moved(); err == nil && p.Err() == nil {
		c.compass.Learn(term, leader)
	}
}

// learnFromGossip takes the newest leader that gossip tells of. Clusters that were founded apart may
// see each other: terms of the other one say nothing here, and would hide the leader for ever.
func (c *Client) learnFromGossip() {
	cluster := protocol.ClusterTag(c.host.Hash())
	if cluster == 0 {
		return
	}
	for _, p := range c.cfg.Roster.Peers() {
		if p.Leader && !p.Dead && p.Cluster == cluster {
			c.compass.Learn(p.Term, p.Name)
		}
	}
}
