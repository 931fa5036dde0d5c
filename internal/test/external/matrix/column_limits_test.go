package matrix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func init() {
	for _, name := range slices.Sorted(maps.Keys(ballasts)) {
		column(condition{name: "full_" + string(name), run: func(c *cell) { reachLimit(c, name, ballasts[name]) }})
	}
}

// reachLimit lets another tenant use all of a limit, so that whatever the workload adds is refused
// regardless of timing.
func reachLimit(c *cell, name node.Limit, b ballast) {
	c.startAll()
	ctx, n := c.core.ctx, c.core.node
	releases := make([]release, b.units)
	c.must(together(b.units, func(i int) (err error) {
		<-time.After(time.Duration(i) * time.Microsecond) // one large batch would cost more copies
		releases[i], err = b.add(ctx, n, fmt.Sprint("ballast/", i))
		return err
	}))
	before := usage(c, name)
	c.warmUp()

	c.allow(slices.Concat(refusals, timeouts)...)
	c.must(c.admin().SetLimit(c.ctx(), name, cmp.Or(b.limit, before.Used)))
	if !usage(c, name).Full {
		require.ErrorContains(c.t, errOf(b.add(c.ctx(), n, "ballast/refused")), string(name), "the limit is not reached")
	}
	workAtLimit(c, name, slices.DeleteFunc(c.due(), func(e expectation) bool { return e.promise != c.feature.drains }))

	if b.units == 0 {
		c.must(c.admin().SetLimit(c.ctx(), name, before.Max))
	}
	ctx = c.ctx()
	c.must(together(b.units, func(i int) error { return releases[i](ctx) }))
}

// restartAt lists the limits that a new process needs more than a new name does.
var restartAt = []node.Limit{node.LimitSessions, node.LimitWorkers, node.LimitMemoryBytes, node.LimitAnswerBytes}

// workAtLimit uses a new name, and waits for the accepted work.
func workAtLimit(c *cell, name node.Limit, accepted []expectation) {
	c.addNames(1)
	if slices.Contains(restartAt, name) {
		c.restart(c.b)
	}
	_ = c.progress(13 * time.Second) // a workload that the limit does not affect needs no more time
	for promise, err := range c.unmet(accepted, time.Minute) {
		c.check("drains", false, "%s: %v", promise, err)
	}
	c.work(0)
}

func usage(c *cell, name node.Limit) node.LimitUsage {
	all, err := c.admin().Limits(c.ctx())
	c.must(err)
	return all[slices.IndexFunc(all, func(l node.LimitUsage) bool { return l.Name == name })]
}
