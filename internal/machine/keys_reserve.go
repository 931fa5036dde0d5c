package machine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// reservedBytes is what a reservation counts for. The value may be larger and take the store above
// its bound: to set the largest value aside would allow only a thousand reservations at a time.
const reservedBytes = 4 << 10

// reservations has the key that each hold has reserved.
type reservations map[command.HoldRef]string

func (r *reservations) set(hold command.HoldRef, key string) {
	if *r == nil {
		*r = reservations{}
	}
	(*r)[hold] = key
}

func (t *keys) reserve(a *apply, c *command.Reserve) command.Result {
	locks := &a.m.locks
	t.expireLapsed(a, a.m.lapseAt(a.Clock), c.Key)
	switch {
	case c.Key == "" || len(c.Key) > command.MaxKey:
		return table.Invalid(fmt.Sprintf("a key has 1 to %d bytes, not %d", command.MaxKey, len(c.Key)))
	case !locks.holds(a, &c.Guard):
		return command.Result{Code: command.StaleToken}
	case t.find(c.Key).Found:
		return command.Result{Code: command.Conflict, Rev: t.revision(c.Key)}
	}
	if _, has := locks.reserved[c.Guard.Hold]; !has {
		if refused := lets(t.limit, t.used(locks.reserved), size{keys: 1, bytes: reservedBytes}); refused != nil {
			return *refused
		}
	}
	locks.reserved.set(c.Guard.Hold, c.Key)
	return command.Result{}
}

// used is what counts against the bounds of the store.
func (t *keys) used(r reservations) size {
	n := int64(len(r))
	return size{keys: int64(t.byName.Len()) + n, bytes: int64(t.bytes) + n*reservedBytes, dirs: int64(len(t.appended))}
}

// covering returns the hold whose reservation a transaction uses.
func (r reservations) covering(c *command.Txn) (hold command.HoldRef, ok bool) {
	if len(c.Ops) != 1 || c.Ops[0].Kind != command.KeyPut && c.Ops[0].Kind != command.KeyUpdate {
		return hold, false
	}
	for i := range c.Guards {
		if r[c.Guards[i].Hold] == c.Ops[0].Key {
			return c.Guards[i].Hold, true
		}
	}
	return hold, false
}

func (r reservations) holds() []command.HoldRef {
	refs := slices.Collect(maps.Keys(r))
	sort.Slice(refs, func(i, j int) bool {
		return cmp.Or(cmp.Compare(refs[i].Session, refs[j].Session), cmp.Compare(refs[i].Seq, refs[j].Seq)) < 0
	})
	return refs
}

func (r *reservations) Fields(k *codec.Coder) {
	holds := r.holds()
	n := k.Count(len(holds))
	for i := 0; i < n && k.Err == nil; i++ {
		var hold command.HoldRef
		if !k.Reading {
			hold = holds[i]
		}
		key := (*r)[hold]
		hold.Fields(k)
		if k.String(&key); k.Reading {
			r.set(hold, key)
		}
	}
}

func (r reservations) check(all *sessions) error {
	for _, hold := range r.holds() {
		if s := all.known(hold.Session); s == nil || s.requests[hold.Seq] == nil {
			return fmt.Errorf("L3: key %q is reserved for a hold that has ended", r[hold])
		}
	}
	return nil
}
