package engine

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
)

// coexistence records a meeting after which both replicas have kept their states. Gossip does not show
// that if they are of two groups of one cluster.
type coexistence struct {
	own        forming.Group
	other      string // the name of the other replica
	leaderless bool   // this node had no leader, so the other group serves
	at         time.Time
}

// coexisting returns the last such meeting of this node's group, or nil if it has not been repeated lately.
func (e *Engine) coexisting() *coexistence {
	if c := e.rivalry.beside.Load(); c != nil && time.Since(c.at) < 3*askSeedEvery && c.own == e.group() {
		return c
	}
	return nil
}

// leftBehind says what to do if this replica keeps its state without a leader, beside a group that serves.
// Otherwise it returns nil.
func (e *Engine) leftBehind() error {
	c, v := e.coexisting(), e.member()
	if c == nil || !c.leaderless || e.cfg.Dir != "" || v == nil || !v.Position().Leaderless {
		return nil
	}
	return fmt.Errorf("this node has no leader, and keeps a state that the cluster of %s may lack; if its own voters cannot return, "+
		"run 'clatter backup save --stale FILE' with this node's address, "+
		"restore that file into the other cluster if you want it, and restart this node",
		display.Name(c.other))
}
