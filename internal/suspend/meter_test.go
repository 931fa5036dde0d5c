package suspend

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheSystemIsAskedAgainOnceEitherClockHasMoved(t *testing.T) {
	for name, c := range map[string]struct {
		later instant
		seen  time.Duration
	}{
		"a moment later":                       {instant{wall: recall / 2, mono: recall / 2}, 0},
		"right after a suspend":                {instant{wall: time.Hour, mono: 1}, time.Hour},
		"the wall clock was set back":          {instant{wall: -time.Minute, mono: 1}, time.Hour},
		"it was set back by the whole suspend": {instant{wall: 0, mono: recall}, time.Hour},
	} {
		var slept time.Duration
		m := &sleepMeter{ask: func() time.Duration { return slept }}
		require.Zero(t, m.read(instant{}))
		slept = time.Hour
		require.Equal(t, c.seen, m.read(c.later), name)
	}
}

func TestAPauseBetweenTheClockReadsIsNoSuspend(t *testing.T) {
	var pause time.Duration
	m := &sleepMeter{ask: func() time.Duration {
		defer func() { pause = 0 }()
		return time.Hour + pause
	}}
	for i := range time.Duration(3) {
		pause = 30 * time.Millisecond
		require.Equal(t, time.Hour, m.read(instant{mono: i * recall}))
	}
}
