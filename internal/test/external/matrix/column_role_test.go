package matrix

import (
	"github.com/clatter-go/clatter/node"
)

func init() {
	column(condition{
		name: "own_prefix",
		configure: func(c *cell, cfg *node.Config) {
			policy := node.Policy{{Nodes: []string{c.core.name}, Vote: true}}
			for _, role := range append([]node.Role{{Write: []string{"app/"}}}, c.feature.grants...) {
				role.Nodes = []string{"app-*"}
				policy = append(policy, role)
			}
			cfg.Authorize = policy
		},
		run: func(c *cell) {
			c.startAll()
			c.warmUp()
			c.restart(c.a)
		},
	})
}
