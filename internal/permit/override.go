package permit

import "github.com/clatter-go/clatter/internal/machine"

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

// MayOverride reports whether a command can have an [Override].
func MayOverride(op machine.Op) bool { return op == machine.OpTake || op == machine.OpQueue }

// OverrideOf returns the Override of a command, or nil.
func OverrideOf(c *machine.Cmd, state *machine.Machine) *Override {
	if c.Op == machine.OpTake {
		var m machine.Take
		if machine.Decode(c.Body, &m) != nil || m.Policy == machine.LimitRefuse || m.Policy == machine.LimitUseStored {
			return nil
		}
		m.Policy = machine.LimitUseStored
		return &Override{Access{Manage, Limiter, m.Name, false}, "limit.Adopt", machine.Encode(&m), !state.HasOtherLimit(m.Name, m.Limit)}
	}
	var m machine.Declaration
	if c.Op != machine.OpQueue || machine.Decode(c.Body, &m) != nil || !state.KeepRetentions(&m) {
		return nil
	}
	return &Override{Access{Manage, Queue, m.Queue, false}, "a shorter Retention or DeadRetention", machine.Encode(&m), false}
}
