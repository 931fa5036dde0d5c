package machine

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
)

func init() {
	verbs["declare"] = func(s *script, a args) (Op, Message) {
		_, settings := verbs["queue"](s, a)
		c := &Declaration{QueueSettings: *settings.(*QueueSettings), Worker: a.has("worker")}
		for option, setting := range map[string]Setting{"ready": SetMaxReady, "retention": SetRetention, "running": SetMaxRunning, "every": SetRate} {
			if a.option(option, "") != "" {
				c.Set |= setting
			}
		}
		return OpQueue, c
	}
	answers[OpQueue] = func(s *script, r Result) string {
		if r.Code != OK {
			return string(r.Body)
		}
		return s.settingsChange(r.Body)
	}
	travelling = append(travelling, &Declaration{}, &SettingsChange{})
	eventNames[EventSettings] = "settings"
	told[EventSettings] = func(s *script, e *Event) string { return s.settingsChange(e.Body) }
	queries["settings"] = func(s *script, a args) {
		s.show(&Query{Kind: QueryStats, Name: a.word(1)}, func(b []byte) string {
			var q QueueStats
			require.NoError(s.t, Decode(b, &q))
			return settingsText(&q.Settings)
		})
	}
}

func (s *script) settingsChange(b []byte) string {
	var c SettingsChange
	require.NoError(s.t, Decode(b, &c))
	return settingsText(&c.After)
}

func settingsText(m *QueueSettings) string {
	if m.Queue == "" {
		return ""
	}
	return fmt.Sprintf("ready=%d retention=%v running=%d every=%v", m.MaxReady, time.Duration(m.Retention), m.MaxRunning, time.Duration(m.Every))
}
