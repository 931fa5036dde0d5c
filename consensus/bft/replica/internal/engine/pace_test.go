package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTheTimeoutFollowsTheLatencyWithinItsLimits(t *testing.T) {
	var l latency
	now := time.Now()
	after := func(d time.Duration) time.Duration {
		for range 100 {
			l.precommitted = now
			l.applied(now.Add(d))
			l.applied(now.Add(time.Hour)) // a block that this replica did not vote for
		}
		return l.timeout(DefaultTimeout).Round(time.Millisecond)
	}
	assert.Equal(t, time.Second, after(200*time.Millisecond))
	assert.Equal(t, 5*time.Second, after(time.Minute))
	assert.Equal(t, DefaultTimeout, after(time.Millisecond))
}
