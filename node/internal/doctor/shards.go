package doctor

import (
	"context"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func (d *Doctor) readShards(ctx context.Context, e *examination) error {
	names, err := shard.Groups(ctx, d.node)
	if err == nil {
		e.shards, err = inspect.ShardGroups(ctx, d.node, names, func(s shard.Info) bool { return s.Reporter != "" })
	}
	return err
}

// checkShards reports each problem once for a group, however many shards have it.
func (e *examination) checkShards() {
	for _, g := range e.shards {
		name := display.Quote(g.Name)
		first := func(state shard.State) shard.Info {
			return g.Shards[slices.IndexFunc(g.Shards, func(s shard.Info) bool { return s.State == state })]
		}

		if n := g.States[shard.Waiting]; n > 0 {
			e.reportOn(g.Name, Warning, "shards_waiting",
				"Start a node that runs the group, or check labels, MaxPerNode and drained nodes. "+
					"If the group is retired, stop it on all nodes, and remove it with "+
					Command("shards delete", g.Name)+".",
				"Shard group %s has %s that no node has taken.", name, display.Count(n, "shard"))
		}
		if n := g.States[shard.Failing]; n > 0 {
			s := first(shard.Failing)
			e.reportOn(g.Name, Warning, "shards_failing",
				Command("shards show --state failing", g.Name)+
					" lists the errors. Fix their cause; the shards are retried.",
				"Shard group %s has %s. %s on %s says: %s.", name, display.Count(n, "failing shard"), display.Quote(s.Name), s.Reporter, sensitive(s.Error))
		}
		if n := g.States[shard.Stuck]; n > 0 {
			s := first(shard.Stuck)
			e.reportOn(g.Name, Error, "shards_stuck",
				"A goroutine profile of that node shows what the function waits for. Restarting the node frees the shard.",
				"Shard group %s has %s whose function does not return, such as %s on %s.", name, display.Count(n, "shard"), display.Quote(s.Name), s.Reporter)
		}

		for _, m := range g.Nodes {
			if m.State == "drained" && m.Weight > 0 {
				e.reportOn(g.Name, Note, "shards_drained", "Run "+Command("shards undrain", g.Name, m.Name)+" when it should work again.",
					"%s is drained in shard group %s, and has %s.", m.Name, name, display.Count(m.Shards, "shard"))
			}
		}
	}
}
