package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// reservedBytes is what a reservation counts for. The value may be larger and take the store above
// its bound: to set the largest value aside would allow only a thousand reservations at a time.
const reservedBytes = 4 << 10

func (t *keys) reserve(a *apply, c *command.Reserve) command.Result {
	locks := a.m.locks
	t.expireLapsed(a, a.m.lapseAt(a.Clock), c.Key)
	switch {
	case c.Key == "" || len(c.Key) > command.MaxKey:
		return table.Invalid(fmt.Sprintf("a key has 1 to %d bytes, not %d", command.MaxKey, len(c.Key)))
	case !locks.Holds(&a.Step, &c.Guard):
		return command.Result{Code: command.StaleToken}
	case t.find(c.Key).Found:
		return command.Result{Code: command.Conflict, Rev: t.revision(c.Key)}
	}
	if _, has := locks.Reserved[c.Guard.Hold]; !has {
		if refused := lets(t.limit, t.used(locks.Reserved), size{keys: 1, bytes: reservedBytes}); refused != nil {
			return *refused
		}
	}
	locks.Reserved.Set(c.Guard.Hold, c.Key)
	return command.Result{}
}

// used is what counts against the bounds of the store.
func (t *keys) used(r locktable.Reservations) size {
	n := int64(len(r))
	return size{keys: int64(t.byName.Len()) + n, bytes: int64(t.bytes) + n*reservedBytes, dirs: int64(len(t.appended))}
}
