package voter

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestAWrongWallClockIsLoggedOnceAMinute(t *testing.T) {
	for name, c := range map[string]struct {
		own, replay bool
		jump, ahead time.Duration
		want        string
	}{
		"set back":          {own: true, jump: -time.Hour, want: "went back"},
		"set forward":       {own: true, jump: time.Hour, want: "jumped forward"},
		"ahead of follower": {ahead: time.Hour, want: "ahead of this node's"},
		"replayed jump":     {jump: time.Hour, ahead: -time.Hour},
		"replayed lead":     {replay: true, ahead: time.Hour},
		"small skew":        {ahead: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var text strings.Builder
				var w wallMonitor
				log := slog.New(slog.NewTextHandler(&text, nil))
				for _, later := range []time.Duration{0, time.Second, time.Minute} {
					time.Sleep(later)
					at := time.Now()
					w.observe(log, &command.Outcome{WallJump: int64(c.jump), Stamp: command.Stamp{Wall: at.Add(c.ahead).UnixNano()}}, c.own, !c.replay, at)
				}
				if c.want == "" {
					require.Empty(t, text.String())
					return
				}
				require.Equal(t, 2, strings.Count(text.String(), c.want))
				require.Contains(t, text.String(), "by=1h0m0s")
			})
		})
	}
}
