package node

import (
	"time"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/seam"
)

// startsEmpty reports whether the node bootstraps alone without a directory or a store, so that each start has a new state.
func (c *Config) startsEmpty() bool {
	return c.Dir == "" && c.Backups.Store == nil && c.Expect == 1 && !c.NonVoter
}

// forgetfulTTL is engine.Config.ForgetfulTTL. It is 0 where no caller can find the node's next process, as with the
// random port of the zero Config. The API has an address of its own, and needs InMemory.
func (c *Config) forgetfulTTL(env seam.Env) time.Duration {
	findable := c.InMemory || (!c.unlisted() && !env.Solitary)
	if !c.startsEmpty() || !findable {
		return 0
	}
	return max(lease.ForgetfulTTL, c.Pace.leastTTL())
}
