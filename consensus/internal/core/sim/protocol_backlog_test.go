package sim

import (
	"fmt"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestProtocol02DeferredHandoverGivesEachHoldOneNewToken(t *testing.T) {
	playOn(t, 3, 1, func(s *script) {
		const locks = 20
		c := s.clients[0]
		s.versions = versionPlan{initial: version.Newest, final: version.Newest, batch: 1}
		s.wait("the upgrade", func() bool { return s.check.machine.Version() == version.Newest })
		c.shrinkBatch()
		s.wait("the small batch", func() bool { return s.versions.batchSet })
		for i := range locks {
			s.hold(c, fmt.Sprint("b", i))
		}
		var last *hold
		e := c.session.estate()
		c.opening = true
		c.suspend(func() {
			c.takeOver(e, func() { last = c.enter(&command.Acquire{Space: command.SpaceLock, Name: fmt.Sprint("b", locks-1)}) })
		})
		s.wait("the last hold", func() bool { return last != nil && last.token != 0 })
		s.need(len(s.check.deferred) > 0, "the acquired hold did not overtake the backlog")
		s.leader().kill()
		s.wait("the end of the backlog", func() bool { return !hasBacklog(s.check.machine) })
		for name, token := range s.check.tokens {
			s.need(token == 2, "%q has token %d after one resume", name, token)
		}
	})
}
