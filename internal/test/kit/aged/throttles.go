package aged

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// perKey has every limit of a fair key that version 9 adds, with values that depend on n.
func perKey(n uint64) command.PerKeySettings {
	return command.PerKeySettings{MaxReady: 10_000 + n, Every: long / n, Burst: n, Starts: n, Per: long}
}

// throttles leaves fair keys that are overridden, paused and at their rate, and one that is partly deleted.
func (b *builder) throttles() {
	if b.version < version.KeyLimits {
		return
	}

	const queue = "aged/throttles"
	own := command.KeyOverride{Set: command.KeyOverridable, MaxRunning: 3, PerKeySettings: perKey(2)}
	for i := range many {
		key := name("tenant", i)
		b.add(b.app, command.OpControlKey, &command.ControlKey{Queue: queue, Key: key, Action: command.KeyActionOverride, Override: own})
		if pause := []uint64{0, long, command.Indefinitely}[i%3]; pause != 0 {
			b.add(b.app, command.OpControlKey, &command.ControlKey{Queue: queue, Key: key, Action: command.KeyActionPause, For: pause})
		}
	}

	// The queue's rate changes while it has keys, and then closes one of them.
	paced := command.TaskSpec{FairKey: "paced"}
	b.submit(queue, paced, paced)
	limits := command.QueueSettings{Queue: queue, PerKey: perKey(1)}
	b.do(b.app, command.OpOverrideQueue, &command.OverrideQueue{QueueSettings: limits, Set: command.SetPerKey})
	b.claim(b.open("worker"), queue, 1)

	// One part of a deletion forgets fewer tasks than this. The key's override keeps its throttle when the next
	// part does not come.
	deleted := name("tenant", 0)
	b.submit(queue, slices.Repeat([]command.TaskSpec{{FairKey: deleted, Delay: long}}, many)...)
	b.do(b.app, command.OpControlKey, &command.ControlKey{Queue: queue, Key: deleted, Action: command.KeyActionDelete})
}
