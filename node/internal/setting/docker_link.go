package setting

import (
	"os"
	"regexp"
	"strings"
)

// linkName matches the value that Docker gives ALIAS_NAME for a link: /container/alias.
var linkName = regexp.MustCompile(`^/[\w.-]+/(?i:clatter)[\w.-]*$`)

// OfDockerLink reports whether Docker has set a variable for a link whose alias begins with "clatter". Those are
// ALIAS_NAME, and ALIAS_ENV_X for each variable X of the linked container.
func OfDockerLink(variable string) bool {
	alias, _, inherited := strings.Cut(variable, "_ENV_")
	if !inherited {
		return strings.HasSuffix(variable, "_NAME") && linkName.MatchString(os.Getenv(variable))
	}
	// CLATTER_NAME may have been set to the node's name instead.
	return linkName.MatchString(os.Getenv(alias+"_NAME")) || strings.Contains(os.Getenv(alias+"_PORT"), "://")
}
