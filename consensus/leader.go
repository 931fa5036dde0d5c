package consensus

import (
	"context"
	"sync"
)

func (c *Client) whoLeads(ctx context.Context, name string) ([]byte, error) {
	h := c.host.Hash()
	return c.cfg.Transport.Call(ctx, name, methodLeader, h[:])
}

// askWhoLeads asks the voters but one, all at once: one of them that is dead would cost the others
// a timeout. The compass takes what it hears of the highest term.
func (c *Client) askWhoLeads(ctx context.Context, except string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, name := range c.host.VoterNames() {
		if name == except || name == c.cfg.Name {
			continue
		}
		wg.Go(func() {
			b, err := c.whoLeads(ctx, name)
			p := parser{b: b}
			if term, leader := p.moved(); err == nil && p.err() == nil {
				c.compass.learn(term, leader)
			}
		})
	}
}

// learnFromGossip takes the newest leader that gossip tells of. Clusters that were founded apart may
// see each other: terms of the other one say nothing here, and would hide the leader for ever.
func (c *Client) learnFromGossip() {
	cluster := clusterTag(c.host.Hash())
	for _, p := range c.cfg.Roster.Peers() {
		if p.Leader && !p.Dead && cluster != 0 && p.Cluster == cluster {
			c.compass.learn(p.Term, p.Name)
		}
	}
}
