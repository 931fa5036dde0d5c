package matrix

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
)

// fastLink has a delay because QUIC paces a link without one as if it were slow.
var fastLink = memnet.Rule{Delay: 50 * time.Microsecond}

// leaveTimeout makes Leave interrupt functions after 4 s.
const leaveTimeout = 8 * time.Second

// home returns the hosts of the cluster that the condition acts on.
func (c *cell) home() []*host { return []*host{c.a, c.b, c.core} }

func (c *cell) hosts() []*host {
	if c.feature.twoSites {
		return append(c.home(), c.far)
	}
	return c.home()
}

// apps returns the hosts that run the workload.
func (c *cell) apps() []*host {
	if c.feature.inbound {
		return []*host{c.far}
	}
	return []*host{c.a, c.b}
}

func (c *cell) config(h *host) node.Config {
	if h == c.far {
		return node.Config{Cluster: "far"}
	}
	cfg := node.Config{Cluster: "home", Join: []string{c.core.addr()}}
	switch {
	case c.condition.allVote:
		cfg.Expect, cfg.Join = 3, append(cfg.Join, c.a.addr(), c.b.addr())
	case h == c.core:
		cfg.Join = nil
	default:
		cfg.NonVoter = true
	}
	if c.backupDir != "" {
		cfg.Backups = c.backupConfig()
	}
	if c.condition.configure != nil {
		c.condition.configure(c, &cfg)
	}
	return cfg
}

// start starts nodes together, and then their gateways and workloads.
func (c *cell) start(hosts ...*host) {
	c.must(together(len(hosts), func(i int) error {
		if hosts[i] != c.core {
			<-time.After(time.Millisecond) // the seed listens first
		}
		return hosts[i].start(c.network, c.config(hosts[i]))
	}))
	for _, h := range hosts {
		if c.feature.twoSites && (h == c.core || h == c.far) {
			c.serveGateway(h)
		}
	}
	c.work(0)
	for _, h := range hosts {
		if slices.Contains(c.apps(), h) {
			for _, p := range c.programs {
				c.launch(h, p)
			}
		}
	}
}

func (c *cell) startAll() { c.start(c.hosts()...) }

func (c *cell) serveGateway(h *host) {
	cfg := site.Config{
		Site: c.config(h).Cluster, Listen: h.gatewayAddr(), Join: []string{c.core.gatewayAddr(), c.far.gatewayAddr()},
		Secret: "gateways, in memory only",
		Export: site.Export{Write: []string{"app/"}, Queues: []string{site.All}, Services: []string{site.All}},
	}
	p := &process{Node: h.node, verdict: c.verdict, ctx: h.ctx, boot: h.boot}
	p.serve(func(ctx context.Context) error { return site.Serve(ctx, p.Node, cfg) })
}

// restart calls Leave in the middle of a step, and starts the node again.
func (c *cell) restart(h *host) {
	c.work(0)
	ctx, cancel := context.WithTimeout(c.t.Context(), leaveTimeout)
	defer cancel()
	began := time.Now()
	err := h.stop(func(n *node.Node) error {
		err := n.Leave(ctx)
		mayWait := c.feature.interrupted || c.allows(context.DeadlineExceeded)
		c.check("leave-soon", mayWait || time.Since(began) < leaveTimeout/2, "%s took %v", h.name, time.Since(began))
		return err
	})
	if h != c.core {
		c.checkHandover(h)
	}
	c.check("leave", err == nil, "%s: %v", h.name, err)
	c.start(h)
}

func (c *cell) checkHandover(gone *host) {
	for _, h := range []*host{c.core, c.far} {
		if h.boot == nil {
			continue
		}
		for s, err := range h.node.Admin().Sessions(c.ctx()) {
			c.must(err)
			c.check("handover", s.Suspended || !strings.HasSuffix(s.Node, gone.name), "%+v", s)
		}
	}
}

// closeAll stops all nodes at once, without a handover.
func (c *cell) closeAll() {
	hosts := c.hosts()
	for _, h := range hosts {
		if h.boot != nil {
			h.beginStop()
		}
	}
	c.must(together(len(hosts), func(i int) error { return hosts[i].stop((*node.Node).Close) }))
}

// lead makes h the Raft leader, so that the outcome does not depend on who won the first election.
func (c *cell) lead(h *host) { c.must(c.admin().Transfer(c.ctx(), h.name)) }

func (c *cell) admin() *node.Admin { return c.core.node.Admin() }

// ctx returns a context for a call of the operator.
func (c *cell) ctx() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

// must ends the test if the condition could not be set up. Such a failure cannot be listed as red.
func (c *cell) must(err error) {
	c.t.Helper()
	require.NoError(c.t, err)
}
