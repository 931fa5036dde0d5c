// Package queuesettings has the rules for the settings of a queue that need none of its tasks: their defaults, an
// operator's override, and the guard on retentions. Package tasktable puts them in force.
package queuesettings

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// DefaultMaxReady is the MaxReady of a queue that sets none.
const DefaultMaxReady = 1_000_000

const (
	defaultRetention = uint64(time.Hour)
	defaultCrashes   = 3
)

// Adopt copies some settings from another value.
func Adopt(m, from *command.QueueSettings, some command.Setting) {
	if some&command.SetMaxReady != 0 {
		m.MaxReady = from.MaxReady
	}
	if some&command.SetRetention != 0 {
		m.Retention = from.Retention
	}
	if some&command.SetDeadRetention != 0 {
		m.DeadRetention = from.DeadRetention
	}
	if some&command.SetMaxRunning != 0 {
		m.MaxRunning = from.MaxRunning
	}
	if some&command.SetMaxPerKey != 0 {
		m.MaxPerKey = from.MaxPerKey
	}
	if some&command.SetMaxAttempts != 0 {
		m.Attempt.Attempts = from.Attempt.Attempts
	}
	if some&command.SetTimeout != 0 {
		m.Attempt.Timeout = from.Attempt.Timeout
	}
	if some&command.SetRate != 0 {
		m.Every, m.Burst, m.Starts, m.Per = from.Every, from.Burst, from.Starts, from.Per
	}
	if some&command.SetKeyRate != 0 {
		m.PerKey.Every, m.PerKey.Burst = from.PerKey.Every, from.PerKey.Burst
		m.PerKey.Starts, m.PerKey.Per = from.PerKey.Starts, from.PerKey.Per
	}
	if some&command.SetMaxReadyPerKey != 0 {
		m.PerKey.MaxReady = from.PerKey.MaxReady
	}
}

// WithDefaults fills in what a 0 stands for. MaxCrashes is 255 at most because a task counts its
// losses in a byte: a larger bound would never be reached, and a task that kills its workers would
// go on doing so.
func WithDefaults(s command.QueueSettings) command.QueueSettings {
	if s.MaxReady == 0 {
		s.MaxReady = DefaultMaxReady
	}
	if s.Retention == 0 {
		s.Retention = defaultRetention
	}
	if s.MaxCrashes == 0 {
		s.MaxCrashes = defaultCrashes
	}
	s.MaxCrashes = min(s.MaxCrashes, 255)
	return s
}
