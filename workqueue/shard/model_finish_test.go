package shard_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// finish checks that the group recovers: first beside the stuck functions, once they have lost their
// leases, and then without them. Stalled clients stay connected throughout.
func (m *model) finish() {
	m.note("recovery")
	m.locked(func() {
		for _, p := range m.processes {
			p.failUntil = time.Time{}
		}
	})
	m.eventually(func(ctx context.Context) error {
		var stuck []string
		m.locked(func() {
			for c := range m.busy {
				if c.delay == time.Hour && c.ctx.Err() != nil && !c.process.dead && lease.GuardOf(c.Guard()).Token != 0 {
					stuck = append(stuck, c.Name())
				}
			}
		})
		for _, name := range stuck {
			m.note("ending the lease of %s: %v", name, m.endLease(ctx, 0, name))
		}
		return m.checkAtRest(ctx, false)
	})
	m.note("the stuck functions return")
	m.unstick()
	m.eventually(func(ctx context.Context) error { return m.checkAtRest(ctx, true) })

	for _, p := range m.processes {
		p.group.Close()
	}
	m.eventually(m.processes[0].group.Delete)
}

func (m *model) eventually(check func(context.Context) error) {
	var err error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); pass(500 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(m.Context(), 2*time.Second)
		err = check(ctx)
		if cancel(); err == nil {
			return
		}
	}
	require.NoError(m, err)
}

// checkAtRest compares the running functions with Status and the local views. If healthy is set, no
// function is stuck, and it also checks placement.
func (m *model) checkAtRest(ctx context.Context, healthy bool) error {
	status, err := m.processes[0].group.Status(ctx)
	if err != nil {
		return err
	}
	running, loads := map[string]*modelCall{}, map[string]int{}
	m.locked(func() {
		for c := range m.busy {
			if c.live() && !c.request {
				running[c.Name()] = c
				loads[fmt.Sprint("n", c.process.node)]++
			}
		}
		for name, added := range m.added {
			if !m.mayBeErased(name, added) && !slices.ContainsFunc(status.Shards, func(s shard.Info) bool { return s.Name == name }) {
				err = fmt.Errorf("shard %s was added, and is not listed", name)
			}
		}
		if m.waiting > 0 {
			err = fmt.Errorf("%d clients wait for a response", m.waiting)
		}
	})
	if len(status.Shards) != status.Count {
		err = fmt.Errorf("removed shards are still owned: %+v", status)
	}
	for _, s := range status.Shards {
		if c := running[s.Name]; c != nil {
			err = cmp.Or(err, m.checkRunning(ctx, status, s, c))
		}
		if delete(running, s.Name); healthy && s.State != shard.Running && s.State != shard.Waiting {
			err = cmp.Or(err, fmt.Errorf("shard %s is %s", s.Name, s.State))
		}
	}
	if err = cmp.Or(err, m.checkPlacement(status, loads, healthy)); err != nil || len(running) > 0 {
		return fmt.Errorf("%w; unlisted functions %v; %+v", err, running, status)
	}
	return nil
}

func (m *model) checkRunning(ctx context.Context, status shard.Status, s shard.Info, c *modelCall) error {
	node := fmt.Sprint("n", c.process.node)
	if s.Owner != node || s.Assigned != node || s.Token != c.Token() || !status.Named && c.Count() != status.Count || !matches(modelLabels[c.process.node], s.Labels) {
		return fmt.Errorf("%v differs from its status", c)
	}
	for _, p := range m.processes {
		if owner, err := p.group.Owner(ctx, s.Name); err != nil || owner.Node != node || owner.Local != (p == c.process) {
			return fmt.Errorf("n%d finds %+v for %v: %w", p.node, owner, c, err)
		}
		if i := slices.IndexFunc(modelKeys, c.Owns); i >= 0 {
			if owner, err := p.group.OwnerOf(ctx, modelKeys[i]); err != nil || owner.Node != node || p.group.Of(modelKeys[i]) != s.Name {
				return fmt.Errorf("n%d finds %+v for a key of %v: %w", p.node, owner, c, err)
			}
		}
	}
	return nil
}

// checkPlacement checks that no shard waits while a node has room. If healthy is set, it also checks
// pins, drained nodes and the balance.
func (m *model) checkPlacement(status shard.Status, loads map[string]int, healthy bool) error {
	owned, equal := map[string]int{}, m.configs[0].Weight+m.configs[0].MaxPerNode == 0
	active := map[string]int{}
	for _, n := range status.Nodes {
		if n.State == "active" {
			active[n.Name] = loads[n.Name]
		}
		if healthy && (n.State == "leaving" || n.Weight == 0) {
			return fmt.Errorf("%s does not run the group", n.Name)
		}
	}
	if healthy && len(status.Nodes) != modelNodes {
		return fmt.Errorf("%d nodes run the group", len(status.Nodes))
	}
	for _, s := range status.Shards {
		owned[s.Owner]++
		equal = equal && s.Weight == 1 && s.Labels == nil && s.Pin == ""
		for node, load := range active {
			limit := m.configs[m.Index(node)].MaxPerNode
			if !matches(modelLabels[m.Index(node)], s.Labels) || limit > 0 && load >= limit {
				continue
			}
			_, settled := active[s.Owner]
			if s.Owner == "" || healthy && (!settled || s.Pin == node && s.Owner != node) {
				return fmt.Errorf("shard %s is not on %s, which has room", s.Name, node)
			}
		}
	}
	if delete(owned, ""); !maps.Equal(owned, loads) {
		return fmt.Errorf("the nodes hold %v locks, and run %v functions", owned, loads)
	}
	// A shard that has moved after failures disturbs the balance for Grace.
	detours := m.configs[0].Grace == 0 && slices.ContainsFunc(m.steps, func(s step) bool { return s.action == "fail" })
	if counts := slices.Collect(maps.Values(active)); healthy && equal && !detours && len(counts) > 0 && slices.Max(counts)-slices.Min(counts) > 1 {
		return fmt.Errorf("the counts are %v", active)
	}
	return nil
}
