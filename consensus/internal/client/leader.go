package client

import (
	"context"
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
)

func (c *Client) whoLeads(ctx context.Context, name string) ([]byte, error) {
	h := c.host.Hash()
	return c.cfg.Transport.Call(ctx, name, protocol.MethodLeader, h[:])
}

// askWhoLeads asks the voters but one, all at once: one of them that is dead would cost the others
// a timeout. The compass takes what it hears of the highest term.
func (c *Client) askWhoLeads(ctx context.Context, except string) {
	ctx, cancel := context.WithTimeout(ctx, protocol.RequestTimeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, name := range c.host.VoterNames() {
		if name == except || name == c.cfg.Name {
			continue
		}
		wg.Go(func() {
			b, err := c.whoLeads(ctx, name)
			p := protocol.Parser{Rest: b}
			if term, leader := p.Moved(); err == nil && p.Err() == nil {
				c.compass.Learn(term, leader)
			}
		})
	}
}

// learnFromGossip takes the newest leader that gossip tells of. Clusters that were founded apart may
// see each other: terms of the other one say nothing here, and would hide the leader for ever.
func (c *Client) learnFromGossip() {
	cluster := protocol.ClusterTag(c.host.Hash())
	for _, p := range c.cfg.Roster.Peers() {
		if p.Leader && !p.Dead && cluster != 0 && p.Cluster == cluster {
			c.compass.Learn(p.Term, p.Name)
		}
	}
}
