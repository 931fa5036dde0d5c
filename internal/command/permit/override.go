package permit

import (
	"github.com/clatter-go/clatter/internal/command"
)

// Override is a field of a command that needs [Manage], although the command itself does not. A
// sender without that action is served as if it had not set the field. Refusing the command would
// stop a program for a change that somebody else has made to the stored value.
type Override struct {
	Needs Access
	Field string // as users know it

	// Without is the command's body without the field's effect.
	Without []byte

	// Idle is set if the field changes nothing in the present state. It may by the time the command is
	// applied, so it is still removed, but that is no refusal.
	Idle bool
}

// Stored is what [OverrideOf] reads of the state machine.
type Stored interface {
	MayReplaceLimit(c *command.Take) bool
	KeepRetentions(d *command.Declaration) (changed bool)
}

// MayOverride reports whether a command can have an [Override].
func MayOverride(op command.Op) bool { return op == command.OpTake || op == command.OpQueue }

// OverrideOf returns the Override of a command, or nil.
func OverrideOf(c *command.Cmd, state Stored) *Override {
	if c.Op == command.OpTake {
		var m command.Take
		if command.Decode(c.Body, &m) != nil || m.Policy == command.LimitRefuse || m.Policy == command.LimitUseStored {
			return nil
		}
		idle := !state.MayReplaceLimit(&m)
		m.Policy = command.LimitUseStored
		return &Override{Access{Manage, Limiter, m.Name, false}, "limit.Adopt", command.Encode(&m), idle}
	}
	var m command.Declaration
	if c.Op != command.OpQueue || command.Decode(c.Body, &m) != nil || !state.KeepRetentions(&m) {
		return nil
	}
	return &Override{Access{Manage, Queue, m.Queue, false}, "a shorter Retention or DeadRetention", command.Encode(&m), false}
}
