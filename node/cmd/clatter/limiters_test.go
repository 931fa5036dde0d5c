package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestLimitersAreListedAndChanged(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	l := c.node(t).Limiter("quota/sms", limit.Limit{Rate: 100, Per: 24 * time.Hour})
	for _, key := range []string{"", "ada"} {
		_, err := l.Allow(t.Context(), key, 60)
		require.NoError(t, err)
	}
	require.Regexp(t, `quota/sms +100/day +100 +2`, c.ok(t, "limiters"))
	require.Contains(t, c.run(t, "limiters", "show", "quota/sms", "--limit=1").stderr, `--start "ada"`)
	require.Contains(t, c.ok(t, "limiters", "refund", "quota/sms", "ada", "010"), "50 of 100")
	c.agents[0].await(t, "refund tokens")
	c.ok(t, "limiters", "set", "quota/sms", "1/hour", "--burst=70")
	require.Contains(t, c.ok(t, "limiters", "peek", "quota/sms", "ada"), "20 of 70")
	require.Contains(t, c.ok(t, "limiters", "reset", "quota/sms", ""), "70 of 70")
	c.ok(t, "limiters", "set", "quota/sms", "1000/day", "--burst=5")
	require.Contains(t, c.fails(t, exitUsage, "limiters", "set", "quota/sms", "500/day"), "from 5 to 500: give --burst")
	c.fails(t, exitUsage, "sessions", "list", "--node=")
	c.ok(t, "limiters", "delete", "quota/sms", "--yes")
	c.fails(t, exitNotFound, "limiters", "set", "quota/sms", "1/s")
}

func TestCountersAreListedAndChanged(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	require.Equal(t, "-5\n", c.ok(t, "counters", "add", "stock/a", "--", "-5"))
	require.Contains(t, c.ok(t, "counters", "set", "stock/a", "12", "--yes"), "from -5 to 12")
	require.Contains(t, c.fails(t, exitUsage, "counters", "add", "stock/a", "1.000"), "without separators")
	require.Regexp(t, `stock/a +12`, c.ok(t, "counters"))
	c.ok(t, "counters", "delete", "stock/a", "--yes")
	require.Equal(t, "0\n", c.ok(t, "counters", "get", "stock/a"))
}
