package consensus

import (
	"context"
	"sync"
)

func (e *Engine) whoLeads(ctx context.Context, name string) ([]byte, error) {
	h := e.hash()
	return e.cfg.Transport.Call(ctx, name, methodLeader, h[:])
}

// askWhoLeads asks the voters but one, all at once: one of them that is dead would cost the others
// a timeout. The compass takes what it hears of the highest term.
func (e *Engine) askWhoLeads(ctx context.Context, except string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, name := range e.voterNames() {
		if name == except || name == e.cfg.Name {
			continue
		}
		wg.Go(func() {
			b, err := e.whoLeads(ctx, name)
			p := parser{b: b}
			if term, leader := p.moved(); err == nil && p.err() == nil {
				e.client.compass.learn(term, leader)
			}
		})
	}
}

// learnFromGossip takes the newest leader that gossip tells of. Clusters that were founded apart may
// see each other: terms of the other one say nothing here, and would hide the leader for ever.
func (e *Engine) learnFromGossip() {
	cluster := clusterTag(e.hash())
	for _, p := range e.cfg.Roster.Peers() {
		if p.Leader && !p.Dead && cluster != 0 && p.Cluster == cluster {
			e.client.compass.learn(p.Term, p.Name)
		}
	}
}
