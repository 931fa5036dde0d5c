package machine

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Clients of the API give every write a random ID. From version 5 on, those results have a table of their
// own, so that they neither evict nor block the keys that programs have chosen.

func newRequests() onceKeys {
	t := newOnceKeys()
	t.elastic = true
	return t
}

// named carries out a command under its once key, if it has one. Both tables are searched, because
// a node marks a key only after it has learned of version 5, so a call and its repeat may differ in that.
func (m *Machine) named(a *apply, c *command.Cmd, execute func() command.Result) command.Result {
	own, other := &m.onceKeys, &m.requests
	if c.Once.Key == "" || m.ClusterVersion < version.Fifth {
		return own.named(a, c, execute)
	}
	plain := *c
	if key, marked := strings.CutSuffix(c.Once.Key, command.RequestSuffix); marked && key != "" {
		plain.Once.Key, own, other = strings.Clone(key), other, own
	}
	other.trim(a, onceKept, 0)
	if other.byKey[plain.Once.Key].replayable() {
		own = other
	}
	return own.named(a, &plain, execute)
}

// voidResults ends the replay of the results that concern a name, in both tables.
func (m *Machine) voidResults(kind, name string) {
	m.onceKeys.void(kind, name)
	m.requests.void(kind, name)
}
