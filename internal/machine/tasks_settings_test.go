package machine

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	verbs["declare"] = func(s *script, a args) (command.Op, command.Message) {
		_, settings := verbs["queue"](s, a)
		c := &command.Declaration{QueueSettings: *settings.(*command.QueueSettings), Worker: a.has("worker")}
		for option, setting := range map[string]command.Setting{"ready": command.SetMaxReady, "retention": command.SetRetention, "running": command.SetMaxRunning, "every": command.SetRate} {
			if a.option(option, "") != "" {
				c.Set |= setting
			}
		}
		return command.OpQueue, c
	}
	answers[command.OpQueue] = func(s *script, r command.Result) string {
		if r.Code != command.OK {
			return string(r.Body)
		}
		return s.settingsChange(r.Body)
	}
	travelling = append(travelling, &command.Declaration{}, &command.SettingsChange{}, &command.OverrideQueue{})
	eventNames[command.EventSettings] = "settings"
	told[command.EventSettings] = func(s *script, e *command.Event) string { return s.settingsChange(e.Body) }
	queries["settings"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryStats, Name: a.word(1)}, func(b []byte) string {
			var q command.QueueStats
			require.NoError(s.t, command.Decode(b, &q))
			return settingsText(&q.Settings)
		})
	}
}

func (s *script) settingsChange(b []byte) string {
	var c command.SettingsChange
	require.NoError(s.t, command.Decode(b, &c))
	return settingsText(&c.After)
}

func settingsText(m *command.QueueSettings) string {
	if m.Queue == "" {
		return ""
	}
	return fmt.Sprintf("ready=%d retention=%v running=%d every=%v", m.MaxReady, time.Duration(m.Retention), m.MaxRunning, time.Duration(m.Every))
}
