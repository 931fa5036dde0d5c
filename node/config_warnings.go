package node

import (
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/placeholder"
)

// warnOfLiteralPaths logs paths that look as if a shell was expected to process them. They are valid
// and may hold data, so they are neither changed nor refused.
func (c *Config) warnOfLiteralPaths() {
	for _, p := range [...]struct{ field, path string }{{"Dir", c.Dir}, {"SecretFile", c.SecretFile}} {
		if address.Trim(p.path) != p.path || p.path == "~" || strings.HasPrefix(p.path, "~/") || strings.HasPrefix(p.path, `~\`) || placeholder.Is(p.path) {
			c.Logger.Warn(p.field+" is used literally: white space and quotes around it are part of the path, and ~ is not expanded, nor are variables", "path", display.Quote(p.path))
		}
	}
}
