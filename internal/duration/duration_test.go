package duration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestANumberWithoutAUnitIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		check             func(time.Duration) error
		refused, accepted []time.Duration
	}{
		"Interval":  {Interval, []time.Duration{1, 3600, 86400}, []time.Duration{0, time.Millisecond + 1}},
		"Setting":   {Setting, []time.Duration{30, 3600, 86400}, []time.Duration{0, 1, time.Millisecond}},
		"Retention": {Retention, []time.Duration{86400, 30 * 86400}, []time.Duration{0, 1, 50 * time.Millisecond, time.Second + 1}},
		"Period":    {Period, []time.Duration{1, 60, 1000, 3600, 10_000, 60_000}, []time.Duration{0, time.Second / 20_000}},
		"Brief":     {Brief, []time.Duration{30, 3600}, []time.Duration{0, 1, 300 * time.Microsecond}},
	} {
		for _, d := range c.refused {
			require.ErrorContains(t, c.check(d), "without a unit", "%s of %v", name, d)
		}
		for _, d := range c.accepted {
			require.NoError(t, c.check(d), "%s of %v", name, d)
		}
	}
}
