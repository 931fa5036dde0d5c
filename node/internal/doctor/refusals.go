package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node"
)

const refusalAdvice = "Give all nodes the same secret, certificates and cluster name, and restart the one that differs on its data directory. Its log says what differs."

// refusal says in a sentence that a node seems to be down only because it is refused, or returns "".
func (e *examination) refusal() string {
	for _, v := range e.views {
		if strings.Contains(v.NotReady, node.ErrRefused.Error()+": the nodes at ") {
			return fmt.Sprintf("%s says: %s.", v.name, WaitReason(v.NotReady))
		}
	}
	for _, m := range e.Members {
		for _, v := range e.views {
			if m.Votes() && !m.Up() && slices.Contains(v.Refused, m.Addr) {
				return fmt.Sprintf("%s finds a node with another secret, certificate or cluster name at the address of %s.", v.name, m.Name)
			}
		}
	}
	return ""
}
