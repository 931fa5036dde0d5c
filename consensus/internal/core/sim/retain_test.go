package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestRetainedLocksKeepExclusionFencingAndOrder(t *testing.T) {
	testsize.LargeRaced(t)
	sum := spread(t, max(*seeds/10, 1), func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: *steps, retaining: true})
		require.NoError(t, r.Err)
		return r.Stats
	})
	t.Logf("%+v", sum.Retention)
	if *seeds >= 100 {
		require.Positive(t, min(sum.Retention.Retaken, sum.Retention.Recalled-sum.Retention.Expired))
	}
}

func TestProtocol39ALostRecallArrivesWithTheNextRenewal(t *testing.T) {
	require.NoError(t, stage(t, Config{nodes: 3, people: 2, retaining: true}, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		h := s.request(a, &command.Acquire{Space: command.SpaceLock, Name: "l0", Value: []byte(command.ValueRetain)})
		s.wait("the grant", func() bool { return h.token != 0 })
		s.need(h.retained, "the lock is not retained")
		h.idle = true
		s.unheard()
		next := s.line(b, "l0")
		s.waitFor(s.faults.ttl, "the handover", func() bool { return next.token != 0 })
	}))
}
