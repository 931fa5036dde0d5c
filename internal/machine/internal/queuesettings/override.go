package queuesettings

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Override is the limits that an operator has set on top of a queue's declarations.
type Override struct {
	set command.Setting

	// These are nil until it is used, which keeps a queue small.
	values *command.QueueSettings
	hidden *command.QueueSettings // what the settings in set would be without it
}

// Used reports whether it was ever set or reset.
func (o *Override) Used() bool { return o.values != nil }

// Set returns the settings that it overrides.
func (o *Override) Set() command.Setting { return o.set }

func (o *Override) reset() {
	*o = Override{values: new(command.QueueSettings), hidden: new(command.QueueSettings)}
}

// Change carries out the command.
func (o *Override) Change(c *command.OverrideQueue) {
	if c.Reset || !o.Used() {
		o.reset()
	}
	o.set |= c.Set
	Adopt(o.values, &c.QueueSettings, c.Set)
}

// Apply returns s with the override, and remembers what that hides.
func (o *Override) Apply(s command.QueueSettings) command.QueueSettings {
	Adopt(o.hidden, &s, o.set)
	Adopt(&s, o.values, o.set)
	return s
}

// Undo returns the settings that would be in force without the override, given those that are.
func (o *Override) Undo(s command.QueueSettings) command.QueueSettings {
	Adopt(&s, o.hidden, o.set)
	return s
}

// Fields codes the override for a snapshot.
func (o *Override) Fields(k *codec.Coder) {
	used := o.Used()
	if k.Bool(&used); !used {
		return
	}
	if k.Reading {
		o.reset()
	}

	k.Uint64((*uint64)(&o.set))
	o.values.LeadingFields(k)
	o.hidden.LeadingFields(k)
	if k.Has(version.KeyLimits) {
		o.values.PerKey.Fields(k)
		o.hidden.PerKey.Fields(k)
	}
}
