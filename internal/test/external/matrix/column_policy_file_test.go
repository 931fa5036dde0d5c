package matrix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func init() {
	column(condition{
		name:      "policy_reload",
		configure: func(c *cell, cfg *node.Config) { cfg.Authorize = node.PolicyFile(c.policyFile) },
		run: func(c *cell) {
			c.policyFile = filepath.Join(c.t.TempDir(), "policy.yaml")
			write := func(text string) { require.NoError(c.t, os.WriteFile(c.policyFile, []byte(text), 0o600)) }
			policy := "roles:\n  core: {nodes: [core], vote: true}\n  app: {nodes: [app-*], write: [app/*]}\n"
			for i := range c.feature.grants {
				policy += fmt.Sprintf("  grant%d: {nodes: [app-*], %s}\n", i, inYAML(&c.feature.grants[i]))
			}
			write(policy)
			c.startAll()
			c.warmUp()
			for _, text := range []string{policy + "  new: {nodes: [app-*], read: [x]}\n", "", policy} {
				write(text)
				c.work(time.Second)
			}
		},
	})
}

func inYAML(r *node.Role) string {
	list := func(prefixes []string) (entries string) {
		for _, prefix := range prefixes {
			if len(r.Kinds) == 0 {
				entries += fmt.Sprintf("%q, ", prefix+"*")
			}
			for _, kind := range r.Kinds {
				entries += fmt.Sprintf("%s: %q, ", kind, prefix+"*")
			}
		}
		return entries
	}
	return fmt.Sprintf("admin: %t, backup: %t, monitor: %t, sites: [%s], read: [%s], write: [%s], manage: [%s]",
		r.Admin, r.Backup, r.Monitor, strings.Join(r.Sites, ","), list(r.Read), list(r.Write), list(r.Manage))
}
